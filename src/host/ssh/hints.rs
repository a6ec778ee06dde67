//! Hints for failed logins, with commands to paste.

use super::super::HostErrorKind;
use super::bastion;
use super::failure::Log;
use super::master::{Login, key_option};
use super::refusal::Refusal;
use crate::language::{choose, tr};
use crate::shell::word;

/// OpenSSH 9.8 and later log under the second name.
const SSHD_LOG: &str = "journalctl -t sshd -t sshd-session -n 9";

/// Writes hints for a login.
pub(super) struct LoginHints<'a>(pub(super) &'a Login<'a>);

impl LoginHints<'_> {
    /// The hint for an error of this kind.
    pub(super) fn hint(&self, kind: HostErrorKind, log: Log<'_>) -> Option<String> {
        let login = self.0;
        let port = login.port.map_or_else(
            || choose("the SSH port", "SSH 端口").to_owned(),
            |port| tr!("port {port}", "{port} 端口"),
        );
        let host = word(login.host);
        let command = |options: &str| format!("\n  {}", self.command(options));

        Some(match kind {
            HostErrorKind::HostKeyUnknown => {
                // ssh itself knows which file it reads the keys from.
                tr!(
                    "if you have an inventory, `host_keys: accept-new` under `ssh` accepts all new keys. Otherwise, read the key on the \
                     host:\n  ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub\nthen compare and accept it:{}",
                    "如果已有清单，在 `ssh` 下设置 `host_keys: accept-new` 可接受所有新密钥。否则先在主机上查看密钥：\n  ssh-keygen -lf \
                     /etc/ssh/ssh_host_ed25519_key.pub\n再核对并接受：{}",
                    command("-o StrictHostKeyChecking=ask")
                )
            }
            HostErrorKind::HostKeyChanged if log.has_revoked_key() => tr!(
                "this machine lists the key as revoked, so ssh will not accept it. Give the host a new key, add the new key to known_hosts, then try:{}",
                "本机把这个密钥列为已吊销，ssh 不会接受它。请为主机生成新密钥并加入 known_hosts，然后测试：{}",
                command("")
            ),
            HostErrorKind::HostKeyChanged => {
                let file = log
                    .known_hosts_entry()
                    .map_or_else(String::new, |(file, _)| format!("-f {} ", word(file)));
                let name = log.known_hosts_name().unwrap_or(login.host);
                tr!(
                    "a different machine may be answering at this address. Remove the old key and accept the new one only if the host was reinstalled:\n  ssh-keygen {file}-R {}{}",
                    "应答的可能是另一台机器。仅当主机重装过时，才删除旧密钥并接受新密钥：\n  ssh-keygen {file}-R {}{}",
                    word(name),
                    command("-o StrictHostKeyChecking=ask")
                )
            }
            HostErrorKind::Forwarding => tr!(
                "allow forwarding in the bastion's sshd_config (`AllowTcpForwarding yes`, `PermitOpen`), then try:{}",
                "请在跳板机的 sshd_config 中允许转发（`AllowTcpForwarding yes`、`PermitOpen`），然后测试：{}",
                command("")
            ),
            HostErrorKind::NoSuchName => {
                tr!(
                    "check the host's address, or `ssh.host`, in the inventory:\n  getent hosts {host}",
                    "请检查清单中主机的地址或 `ssh.host`：\n  getent hosts {host}"
                )
            }
            HostErrorKind::Refused => tr!(
                "either sshd is not listening on {port}, or a firewall or fail2ban is rejecting this machine. Check `ssh.port`. On the host's console:\n  systemctl status ssh sshd; fail2ban-client status sshd\nthen try:{}",
                "可能是 sshd 没有监听 {port}，也可能是防火墙或 fail2ban 拒绝了本机。请检查 `ssh.port`，并在主机的控制台上执行：\n  \
                 systemctl status ssh sshd; fail2ban-client status sshd\n然后测试：{}",
                command("-v")
            ),
            HostErrorKind::ConnectionClosed => tr!(
                "sshd may be starting up, limiting connections (`MaxStartups`) or blocking this address (/etc/hosts.deny). To connect to fewer hosts at a time, use `--parallel 4`. If the refusal comes from a bastion, specify that bastion in `ssh.proxy_jump`, so that all hosts share one connection to it. For details:{}",
                "sshd 可能正在启动、连接数过多（`MaxStartups`）或屏蔽了本机地址（/etc/hosts.deny）。用 `--parallel 4` 可减少并发连接。如果是跳板机拒绝，请把它设为 `ssh.proxy_jump`，所有主机将共用一个连接。查看详情：{}",
                command("-v")
            ),
            HostErrorKind::Unreachable | HostErrorKind::Silent => tr!(
                "check that the host is running, that its address is correct and that no firewall is blocking {port}:{}",
                "请确认主机已开机、地址正确，且防火墙没有拦截 {port}：{}",
                command("-v")
            ),
            HostErrorKind::Protocol if log.0.contains("Unable to negotiate") => tr!(
                "sshd on the host offers only algorithms that this SSH client rejects. Allow them for this host in an SSH config file, and set `ssh.config_file` to that file's path. For example:\n  HostKeyAlgorithms +ssh-rsa\n  PubkeyAcceptedAlgorithms +ssh-rsa\nthen try:{}",
                "主机的 sshd 只提供本机 SSH 客户端不接受的算法。请在 `ssh.config_file` 指定的文件中为这台主机启用这些算法，例如：\n  HostKeyAlgorithms +ssh-rsa\n  PubkeyAcceptedAlgorithms +ssh-rsa\n然后测试：{}",
                command("-v")
            ),
            HostErrorKind::Local if log.has("No user exists for uid") => tr!(
                "the problem is on this machine: ssh needs an entry for your uid in /etc/passwd. Add one, or run the job as a user who has one",
                "问题出在本机：ssh 要求 /etc/passwd 中有当前 uid 的记录。请添加一条，或改用已有的用户运行任务"
            ),
            HostErrorKind::Local if log.0.contains("Bad owner or permissions") => choose(
                "your SSH files must be writable only by you:\n  chmod 700 ~/.ssh; chmod 600 ~/.ssh/config",
                "SSH 的文件只能由你本人写入：\n  chmod 700 ~/.ssh; chmod 600 ~/.ssh/config",
            )
            .to_owned(),
            HostErrorKind::Local if log.0.contains("onfig") => choose(
                "correct that file, or set `ssh.config_file` in the inventory to a different file",
                "请更正该文件，或在清单中用 `ssh.config_file` 指定另一个",
            )
            .to_owned(),
            _ => return None,
        })
    }

    pub(super) fn refused(&self, refusal: Refusal<'_>, log: Log<'_>) -> String {
        let user = word(self.0.user.or(log.user()).unwrap_or("USER"));
        let own_key = self.0.identity_file.map(|file| file.to_string_lossy().replace("%%", "%"));
        let copy = self.copy_command(log);

        match refusal {
            Refusal::NoKey | Refusal::Keys | Refusal::OnlyPasswords | Refusal::SecondMethod
                if self.0.is_bastion =>
            {
                tr!(
                    "`ssh.password` is never sent to a bastion, so the bastion must accept a key alone. Check the bastion's user name in `ssh.proxy_jump`. Set `ssh.identity_file`, and allow that key on the bastion:\n  {copy}\nthen try:\n  {}",
                    "`ssh.password` 不会发给跳板机，所以它必须允许只用密钥登录。请检查 `ssh.proxy_jump` 中的用户，设置 \
                 `ssh.identity_file`，并把该密钥复制到跳板机：\n  {copy}\n然后测试：\n  {}",
                    self.command("-o BatchMode=yes")
                )
            }
            Refusal::ExpiredAccount => tr!(
                "renew the account, as root on the host:\n  chage -E -1 {user}",
                "请在主机上以 root 身份为账号续期：\n  chage -E -1 {user}"
            ),
            Refusal::Pam => tr!(
                "remove /etc/nologin if it exists, or allow {user} in /etc/security/access.conf. To see the rule, as root on the \
                 host:\n  ls /etc/nologin /run/nologin; {SSHD_LOG}",
                "如果 /etc/nologin 存在，请删除它；或者在 /etc/security/access.conf 中放行 {user}。在主机上以 root 身份查看是哪条规则：\n  \
                 ls /etc/nologin /run/nologin; {SSHD_LOG}"
            ),
            Refusal::TooManyKeys => tr!(
                "set `ssh.identity_file` to the right key, so that SSH offers only that key. To list the keys in the SSH agent:\n  ssh-add -l",
                "请把正确的密钥设为 `ssh.identity_file`，SSH 就不会再尝试其他密钥。列出 SSH agent 中的密钥：\n  ssh-add -l"
            ),
            Refusal::UnusableKey(error) if error.contains("bad permissions") => tr!(
                "SSH does not use a key file that other users can read:\n  chmod 600 {}",
                "SSH 不会使用其他用户可读的密钥文件：\n  chmod 600 {}",
                key_path(
                    own_key.as_deref().filter(|path| !path.starts_with('~')).or(error.split('"').nth(1))
                )
            ),
            Refusal::UnusableKey(error) if error.contains("signing failed") => tr!(
                "load the key into the SSH agent again:\n  ssh-add {}",
                "请重新把密钥加入 SSH agent：\n  ssh-add {}",
                key_path(error.split('"').nth(1))
            ),
            Refusal::UnusableKey(error)
                if let Some(file) = error.split('"').nth(1).filter(|file| has_wrong_line_ends(file)) =>
            {
                tr!(
                    "the key file on this machine has Windows line endings, or does not end with a newline. To fix it:\n  \
                 key=$(tr -d '\\r' <{0}) && echo \"$key\" >{0}",
                    "本机上的密钥文件使用了 Windows 换行符，或最后一行缺少换行符。修正方法：\n  \
                 key=$(tr -d '\\r' <{0}) && echo \"$key\" >{0}",
                    word(file)
                )
            }
            Refusal::UnusableKey(error) => tr!(
                "`ssh.identity_file` must be a private key in OpenSSH format. To test it:\n  ssh-keygen -y -f {}",
                "`ssh.identity_file` 必须是 OpenSSH 格式的私钥。测试该密钥：\n  ssh-keygen -y -f {}",
                key_path(
                    own_key.as_deref().filter(|path| !path.starts_with('~')).or(error.split('"').nth(1))
                )
            ),
            Refusal::Passphrase(name) => tr!(
                "load the key into an SSH agent:\n  eval \"$(ssh-agent)\"; ssh-add {}",
                "请把密钥加入 SSH agent：\n  eval \"$(ssh-agent)\"; ssh-add {}",
                key_path(Some(name))
            ),
            Refusal::Root => tr!(
                "set `ssh.user` to a user with sudo, or set `PermitRootLogin prohibit-password` for sshd. Then:\n  kuboard-ha check",
                "请把 `ssh.user` 设为有 sudo 权限的用户，或为 sshd 设置 `PermitRootLogin prohibit-password`。然后：\n  kuboard-ha check"
            ),
            Refusal::SecondMethod | Refusal::OnlyPasswords => tr!(
                "add `password: {{ env: SSH_PASSWORD }}` under `ssh`; one-time codes do not work. Then enter the password:\n  read -rs SSH_PASSWORD; export SSH_PASSWORD",
                "请在 `ssh` 下写 `password: {{ env: SSH_PASSWORD }}`（不支持一次性验证码）。然后输入密码：\n  \
                 read -rs SSH_PASSWORD; export SSH_PASSWORD"
            ),
            Refusal::OnlyKeys => tr!(
                "set `ssh.identity_file` to a key that is authorized on the host. To see those keys, run on the host:\n  cat ~{user}/.ssh/authorized_keys",
                "请把 `ssh.identity_file` 设为主机认可的密钥。在主机上查看这些密钥：\n  cat ~{user}/.ssh/authorized_keys"
            ),
            Refusal::Password => tr!(
                "check `ssh.user` and `ssh.password`. By default, sshd does not let root log in with a password. If failed logins have locked the account, run as root on the host:\n  faillock --user {user} --reset\nto try the password by hand:\n  {}",
                "请检查 `ssh.user` 和 `ssh.password`。sshd 默认不允许 root 用密码登录。如果账号因多次失败被锁定，在主机上以 root 身份执行：\n  \
                 faillock --user {user} --reset\n手动尝试密码：\n  {}",
                self.command("-o PubkeyAuthentication=no")
            ),
            Refusal::NoKey => tr!(
                "set `ssh.password` or `ssh.identity_file`. Or create a key, and allow it on the host:\n  test -e ~/.ssh/id_ed25519 \
                 || ssh-keygen -t ed25519\n  {copy}",
                "请设置 `ssh.password` 或 `ssh.identity_file`。或者生成密钥并复制到主机：\n  test -e ~/.ssh/id_ed25519 || ssh-keygen -t ed25519\n  {copy}"
            ),
            Refusal::Keys => tr!(
                "if the host has the key, the sshd log shows which rule refused the login, such as `AllowUsers`:\n  {SSHD_LOG}\notherwise check `ssh.user`. Then set `ssh.password` or `ssh.identity_file`, or allow the key on the host:\n  {copy}",
                "如果主机上已有该密钥，它的日志会指出是哪条规则，例如 `AllowUsers`：\n  {SSHD_LOG}\n否则请检查 `ssh.user`，然后设置 \
                 `ssh.password` 或 `ssh.identity_file`，或把密钥复制到主机：\n  {copy}"
            ),
        }
    }

    fn copy_command(&self, log: Log<'_>) -> String {
        let login = self.0;
        let options = [
            log.offered_keys()
                .first()
                .filter(|key| key.starts_with('/'))
                .map(|key| format!("-i {} ", word(key))),
            login.port.filter(|port| *port != 22).map(|port| format!("-p {port} ")),
            login.jump.map(|jump| self.through(jump, "-o ProxyJump=") + " "),
        ];
        let user = login.user.or(log.user()).map_or_else(String::new, |user| format!("{user}@"));
        format!(
            "ssh-copy-id {}{}",
            options.into_iter().flatten().collect::<String>(),
            word(&format!("{user}{}", login.host))
        )
    }

    /// An ssh command that a user can run for the same login.
    fn command(&self, options: &str) -> String {
        self.connection(options) + " true"
    }

    /// The option that leads through the bastions. ssh does not pass `-i` on to a jump host, and `-F` only without quotes.
    fn through(&self, jump: &str, plain: &str) -> String {
        let path = self.0.config_file.map(|file| file.to_string_lossy());
        let needs_quotes = path.is_some_and(|path| word(&path) != path);
        if self.0.identity_file.is_none() && !needs_quotes {
            return format!("{plain}{}", word(jump));
        }

        let (before, last) = bastion::split_last(jump);
        let proxy = LoginHints(&bastion::login(last, before, self.0)).connection("");

        format!(
            "-o ProxyCommand={}",
            word(&proxy.replace('%', "%%").replacen("ssh", r#"ssh -W "[%h]:%p""#, 1))
        )
    }

    pub(super) fn connection(&self, options: &str) -> String {
        let login = self.0;
        let mut words = vec!["ssh".to_owned()];
        words.extend((!options.is_empty()).then(|| options.to_owned()));
        if let Some(file) = login.config_file {
            words.extend(["-F".to_owned(), word(&file.to_string_lossy())]);
        }
        if let Some(file) = login.identity_file {
            words.extend(key_option(file).map(|part| word(&part.to_string_lossy())));
        }
        if let Some(port) = login.port.filter(|port| *port != 22) {
            words.extend(["-p".to_owned(), port.to_string()]);
        }
        if let Some(jump) = login.jump {
            words.push(self.through(jump, "-J "));
        }
        let user = login.user.map_or_else(String::new, |user| format!("{user}@"));
        words.push(word(&format!("{user}{}", login.host)));
        words.join(" ")
    }
}

/// Whether a private key was saved with line ends that OpenSSH rejects, as CI systems do with variables.
fn has_wrong_line_ends(file: &str) -> bool {
    let is_small = std::fs::metadata(file).is_ok_and(|found| found.is_file() && found.len() < 1 << 16);
    let is_wrong = |key: String| key.starts_with("-----BEGIN ") && (key.contains('\r') || key.ends_with('-'));
    is_small && std::fs::read_to_string(file).is_ok_and(is_wrong)
}

/// The key file as a word of a command, or a placeholder if ssh does not name its path.
fn key_path(name: Option<&str>) -> String {
    name.filter(|name| name.contains('/') && !name.starts_with(['~', '%']))
        .map_or_else(|| "~/.ssh/KEY".to_owned(), word)
}
