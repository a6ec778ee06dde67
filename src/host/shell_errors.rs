//! Explains why a login gives no root shell, from the output of the login shell and sudo.
//!
//! After the login our commands set `LC_ALL=C`, so the output of sudo is in English. Earlier output can be in any
//! language and is only quoted.

use super::boot::last_lines;
use super::frame::LoginOutput;
use super::options::SessionOptions;
use super::{HostError, HostErrorKind};
use crate::language::{choose, tr};

/// The connection ended before `hello`.
pub(super) fn ended(login: &LoginOutput, stderr: &str) -> HostError {
    let output = last_lines(&format!("{}\n{stderr}", login.lines.join("\n")), 3);
    if let Some(error) = other_user(&output).or_else(|| refused_account(&output)) {
        return with_user(error, login);
    }
    if login.user.is_some() {
        return with_user(no_root_shell(&output), login);
    }
    if output.is_empty() {
        // An sshd that is shutting down looks the same, so another attempt may succeed.
        let message = choose(
            "the connection ended before the login shell ran a command",
            "登录 shell 还没执行命令，连接就断开了",
        );
        return HostError::new(HostErrorKind::Disconnected, message).hint(login_shell());
    }
    let message = tr!(
        "the login shell did not run a command; it printed: {output}",
        "登录 shell 没有执行命令，它的输出是：{output}"
    );
    HostError::new(HostErrorKind::Shell, message).hint(login_shell())
}

/// No `hello` arrived in time.
pub(super) fn timed_out(login: &LoginOutput, stderr: &str, options: &SessionOptions) -> HostError {
    let seconds = options.deadlines.hello.as_secs();
    let output = last_lines(&format!("{}\n{stderr}", login.lines.join("\n")), 1);
    let colon = if output.is_empty() { "" } else { ": " };

    if login.user.is_some() {
        // PAM may ask for something other than the password. That is never answered.
        let message = tr!(
            "sudo did not start a root shell within {seconds} s{colon}{output}",
            "sudo 在 {seconds} 秒内没有启动 root shell{colon}{output}"
        );
        return HostError::new(HostErrorKind::Sudo, message).hint(
            choose(
                "sudo may be waiting for a one-time code, a fingerprint or a directory service. Test sudo as this user on the host:\n  sudo -S true\nif sudo cannot resolve the host's name, run as root:\n  echo \"127.0.1.1 $(uname -n)\" >> /etc/hosts",
                "它可能在等待一次性验证码、指纹，或没有应答的目录服务。请在主机上以该用户执行：\n  sudo -S true\n\
                 如果它无法解析主机名，请以 root 身份执行：\n  echo \"127.0.1.1 $(uname -n)\" >> /etc/hosts",
            ),
        );
    }

    let message = tr!(
        "the login shell did not run a command within {seconds} s{colon}{output}",
        "登录 shell 在 {seconds} 秒内没有执行命令{colon}{output}"
    );
    // Without any output the host may only be slow or frozen.
    let kind = if output.is_empty() { HostErrorKind::Silent } else { HostErrorKind::Shell };
    HostError::new(kind, message).hint(tr!(
        "check that no start-up file, such as ~/.bashrc, waits for input\n{}",
        "请确认 ~/.bashrc 等启动文件不会等待输入\n{}",
        login_shell()
    ))
}

/// sudo asked for the password a second time.
pub(super) fn wrong_password() -> HostError {
    HostError::new(HostErrorKind::Sudo, choose("sudo refused the password", "sudo 拒绝了密码"))
        .hint(sudo_password())
}

pub(super) fn is_wrong_password(error: &HostError) -> bool {
    error.hint == wrong_password().hint
}

/// sudo asked for a password, and there is none.
pub(super) fn no_password() -> HostError {
    HostError::new(
        HostErrorKind::Sudo,
        choose(
            "sudo asks for a password, but `ssh.sudo_password` is not set",
            "sudo 要求密码，但没有设置 `ssh.sudo_password`",
        ),
    )
    .hint(tr!(
        "add `sudo_password: {{ env: SUDO_PASSWORD }}` under `ssh`, or {}",
        "请在 `ssh` 下写 `sudo_password: {{ env: SUDO_PASSWORD }}`，或者{}",
        sudo_rule("USER ALL=(ALL) NOPASSWD: ALL")
    ))
}

/// Replaces `USER` in the hint with the name of the login user, if it is known.
pub(super) fn with_user(error: HostError, login: &LoginOutput) -> HostError {
    let hint = match &login.user {
        Some(user) if is_safe(user) => error.hint.map(|hint| hint.replace("USER", user)),
        _ => error.hint,
    };
    HostError { hint, ..error }
}

/// Whether a word from a host can be part of a command that users paste: a shell does not interpret it.
fn is_safe(word: &str) -> bool {
    word.chars().all(|c| c.is_ascii_alphanumeric() || "/._-+@".contains(c)) && !word.starts_with('-')
}

/// The bootstrap ends with this if it cannot run its first program.
const NOEXEC: &str = "noexec";

pub(super) fn fatal_message(why: &str) -> &str {
    if why == NOEXEC {
        choose("the root shell is not allowed to run programs (noexec)", "root shell 不能运行程序（noexec）")
    } else {
        why
    }
}

/// The hint for the error with which a resident shell ended.
pub(super) fn fatal_hint(why: &str) -> Option<String> {
    let path = why.split(' ').find(|word| word.starts_with('/')).map(|word| word.trim_end_matches(':'));
    let path = path.filter(|path| is_safe(path)).unwrap_or("/");
    if why.contains("No space left") || why.contains("no space left") {
        Some(tr!(
            "`kuboard-ha explain disk.full` lists what is safe to delete\nfree up disk space or inodes on the host, then run the same command again:\n  df -h {path}; df -i {path}",
            "哪些内容可以删除，见 `kuboard-ha explain disk.full`\n请在主机上释放空间或 inode，再执行同一条命令：\n  df -h {path}; df -i {path}"
        ))
    } else if why == NOEXEC {
        Some(sudo_rule("Defaults:USER !noexec"))
    } else if why.contains("Read-only file system") {
        let check = format!("findmnt -T {path}; dmesg | grep -i -e remount -e 'I/O error'");
        Some(tr!(
            "the kernel makes a file system read-only if its disk fails. Check on the host:\n  {check}",
            "磁盘出现故障时，内核会把文件系统改为只读。请在主机上检查：\n  {check}"
        ))
    } else if why.starts_with("cannot write") {
        Some(tr!(
            "check on the host whether the disk was full or is failing:\n  df -h {path}; df -i {path}; dmesg | tail",
            "在主机上检查磁盘是否曾写满或出现故障：\n  df -h {path}; df -i {path}; dmesg | tail"
        ))
    } else {
        None
    }
}

fn login_shell() -> String {
    tr!(
        "the user needs a login shell that runs commands: no `ForceCommand` in sshd, no `command=` in authorized_keys, no `exit` in \
         its start-up files. To set a shell, as root on the host:\n  usermod -s /bin/bash USER",
        "该用户需要能执行命令的登录 shell：sshd 不能设置 `ForceCommand`，authorized_keys 中不能有 `command=`，启动文件中不能有 `exit`。\
         在主机上以 root 身份设置 shell：\n  usermod -s /bin/bash USER"
    )
}

fn sudo_password() -> String {
    tr!(
        "`ssh.sudo_password` must be the login user's own password, or root's with `targetpw`. Test it on the host:\n  sudo -k true",
        "`ssh.sudo_password` 必须是登录用户自己的密码；设置了 `targetpw` 时则是 root 的密码。在主机上测试：\n  sudo -k true"
    )
}

/// The last rule wins, and sudo ignores a file with a dot in its name. So the file is not named after the user.
fn sudo_rule(rule: &str) -> String {
    tr!(
        "add this rule, as root on the host:\n  echo '{rule}' >>/etc/sudoers.d/zz-kuboard-ha",
        "在主机上以 root 身份添加这条规则：\n  echo '{rule}' >>/etc/sudoers.d/zz-kuboard-ha"
    )
}

/// cloud-init gives the key of root a command that names the user of the image (`disable_root_opts`).
fn other_user(output: &str) -> Option<HostError> {
    let (user, _) = output.split_once("Please login as the user \"")?.1.split_once('"')?;
    let message = tr!("this cloud image allows logins only as {user}", "这个云镜像只允许以 {user} 登录");
    let hint = tr!(
        "set `ssh.user` in the inventory. kuboard-ha then uses sudo:\n  ssh: {{ user: {user} }}",
        "请在清单中设置 `ssh.user`，kuboard-ha 会使用 sudo：\n  ssh: {{ user: {user} }}"
    );
    // An image without a default user has this word.
    (is_safe(user) && user != "NONE").then(|| HostError::new(HostErrorKind::Shell, message).hint(hint))
}

/// Returns what PAM prints in place of running the shell or sudo.
fn refused_account(output: &str) -> Option<HostError> {
    let has = |words: &str| output.to_lowercase().contains(words);
    let (message, hint) = if has("password has expired") || has("password is expired") {
        (
            tr!("the user's password has expired", "该用户的密码已过期"),
            tr!(
                "this also blocks logins with a key. Set a new password on the host:\n  passwd USER",
                "这也会阻止密钥登录。请在主机上设置新密码：\n  passwd USER"
            ),
        )
    } else if has("too many logins") {
        (
            tr!("the user has too many logins", "该用户的登录数已达上限"),
            tr!(
                "end other sessions, or raise this limit on the host:\n  grep -r logins /etc/security/limits.*",
                "请结束其他会话，或在主机上调高这项限制：\n  grep -r logins /etc/security/limits.*"
            ),
        )
    } else {
        return None;
    };
    Some(HostError::new(HostErrorKind::Shell, message).hint(hint))
}

/// Explains a message of sudo, with a hint.
fn refused_by_sudo(output: &str) -> Option<(HostErrorKind, String, String)> {
    use HostErrorKind::{Sudo, SudoTty};
    let has = |words: &str| output.contains(words);
    let as_root = tr!(
        "or set `ssh.user` to root. Then:\n  kuboard-ha check",
        "或把 `ssh.user` 设为 root。然后：\n  kuboard-ha check"
    );

    Some(if has("must have a tty") {
        (
            SudoTty,
            tr!(
                "sudo requires a terminal for this user (requiretty)",
                "sudo 要求该用户使用终端（requiretty）"
            ),
            sudo_rule("Defaults:USER !requiretty"),
        )
    } else if has("a terminal is required") {
        (
            SudoTty,
            tr!("sudo needs a terminal to ask for a password", "sudo 需要终端才能询问密码"),
            no_password().hint?,
        )
    } else if has("not in the sudoers file") || has("I'm afraid I can't do that") {
        // The second is from sudo-rs, also if the user may run only some commands.
        (
            Sudo,
            tr!("the user is not allowed to use sudo", "该用户没有 sudo 权限"),
            tr!(
                "add the user to the sudo group (on RHEL: wheel):\n  usermod -aG sudo USER\nor {}",
                "请把该用户加入 sudo 组（RHEL 上是 wheel）：\n  usermod -aG sudo USER\n或者{}",
                sudo_rule("USER ALL=(ALL) ALL")
            ),
        )
    } else if has("not allowed to execute") || has("not allowed to run sudo") {
        (
            Sudo,
            tr!("the user is not allowed to run all commands with sudo", "该用户不能用 sudo 执行所有命令"),
            sudo_rule("USER ALL=(ALL) ALL"),
        )
    } else if has("incorrect password attempt") || has("incorrect authentication attempt") {
        (Sudo, wrong_password().message, sudo_password())
    } else if has("sudo: not found") {
        (
            Sudo,
            tr!("sudo is not installed", "没有安装 sudo"),
            tr!("install it, {as_root}", "请安装它，{as_root}"),
        )
    } else if has("nosuid") {
        (
            Sudo,
            tr!("sudo cannot become root", "sudo 无法切换到 root"),
            tr!(
                "mount its file system without nosuid, {as_root}",
                "请去掉其文件系统的 nosuid 挂载选项，{as_root}"
            ),
        )
    } else if has("sudo") {
        (
            Sudo,
            tr!("sudo failed", "sudo 失败"),
            tr!(
                "check on the host what this user is allowed to run:\n  sudo -l",
                "请在主机上查看该用户的权限：\n  sudo -l"
            ),
        )
    } else {
        return None;
    })
}

/// The login shell ran the command, but it did not give a root shell.
fn no_root_shell(output: &str) -> HostError {
    if let Some((kind, meaning, hint)) = refused_by_sudo(output) {
        // sudo quotes the whole start script.
        let output =
            output.split_once(" -c ").map_or_else(|| output.to_owned(), |(start, _)| format!("{start}'"));
        return HostError::new(kind, format!("{meaning}: {output}")).hint(hint);
    }
    if output.is_empty() {
        let message =
            choose("the connection ended before a root shell started", "root shell 还没启动，连接就断开了");
        return HostError::new(HostErrorKind::Disconnected, message);
    }
    HostError::new(
        HostErrorKind::Shell,
        tr!("cannot start a root shell: {output}", "无法启动 root shell：{output}"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sudo_errors_are_classified() {
        for (output, kind, meaning) in [
            ("sudo: sorry, you must have a tty to run sudo", HostErrorKind::SudoTty, "requiretty"),
            (
                "sudo: a terminal is required to read the password; either use the -S option to read from standard \
                 input or configure an askpass helper\nsudo: a password is required",
                HostErrorKind::SudoTty,
                "terminal",
            ),
            (
                "ops is not in the sudoers file.  This incident will be reported.",
                HostErrorKind::Sudo,
                "not allowed to use",
            ),
            ("ops is not in the sudoers file.", HostErrorKind::Sudo, "not allowed to use"),
            (
                "Sorry, user ops is not allowed to execute '/bin/sh -c true' as root on far.",
                HostErrorKind::Sudo,
                "all commands",
            ),
            (
                "Sorry, try again.\nsudo: 1 incorrect password attempt",
                HostErrorKind::Sudo,
                "refused the password",
            ),
            ("sudo-rs: I'm sorry ops. I'm afraid I can't do that", HostErrorKind::Sudo, "not allowed to use"),
            (
                "sudo: maximum 1 incorrect authentication attempts",
                HostErrorKind::Sudo,
                "refused the password",
            ),
            ("/bin/sh: 1: exec: sudo: not found", HostErrorKind::Sudo, "not installed"),
            ("/bin/sh: line 1: exec: sudo: not found", HostErrorKind::Sudo, "not installed"),
            (
                "sudo: effective uid is not 0, is /usr/bin/sudo on a file system with the 'nosuid' option set or an NFS \
                 file system without root privileges?",
                HostErrorKind::Sudo,
                "become root",
            ),
            ("sudo: ldap_sasl_bind_s(): Can't contact LDAP server", HostErrorKind::Sudo, "LDAP"),
        ] {
            let error = no_root_shell(output);
            assert_eq!(error.kind, kind, "{output}");
            assert!(!error.message.contains(" -c "), "{error:?}");
            assert!(error.message.contains(meaning) && error.hint.is_some(), "{error:?}");
        }
        assert_eq!(no_root_shell("").kind, HostErrorKind::Disconnected);
    }
}
