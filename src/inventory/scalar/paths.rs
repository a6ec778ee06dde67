//! Paths on this machine, and directories on the hosts.

use super::Parsed;
use crate::inventory::problem::ValueError;
use crate::language::choose;

/// A path on this machine.
pub(crate) fn path(text: &str) -> Parsed<&str> {
    if text.is_empty() {
        return Err(ValueError::new(
            choose("the path is empty", "路径为空"),
            choose(
                "specify a path; a relative path is resolved from the inventory's directory",
                "请填写路径；相对路径从清单所在的目录算起",
            ),
        ));
    }
    Ok(text)
}

/// A folder on the hosts.
pub(crate) fn directory(text: &str) -> Parsed<String> {
    let refuse = |why: &str, hint: &str| Err(ValueError::new(format!("`{text}` {why}"), hint));

    if !text.starts_with('/') {
        return refuse(
            choose("is not an absolute path", "不是绝对路径"),
            choose("specify the full path, as in `/var/lib/NAME`", "请写完整路径，例如 `/var/lib/NAME`"),
        );
    }
    if !text.bytes().all(|b| b.is_ascii_alphanumeric() || b"._/-".contains(&b)) {
        return refuse(
            choose("contains invalid characters", "含有无效字符"),
            choose("use letters, digits, `.`, `_`, `-` and `/`", "只能使用字母、数字、`.`、`_`、`-` 和 `/`"),
        );
    }
    if text.split('/').skip(1).any(|part| part.is_empty() || part == "." || part == "..") {
        return refuse(
            choose("is not a normalized path", "不是规范的路径"),
            choose(
                "remove `//`, `/./`, `/../` and any trailing `/`",
                "请去掉 `//`、`/./`、`/../` 和末尾的 `/`",
            ),
        );
    }

    let under = |top: &str| text == top || text.strip_prefix(top).is_some_and(|rest| rest.starts_with('/'));
    if ["/tmp", "/run", "/var/run", "/var/tmp", "/dev", "/proc", "/sys"].into_iter().any(under) {
        return refuse(
            choose("is emptied by the system", "会被系统清空"),
            choose(
                "use a permanent directory, such as `/var/lib/NAME`",
                "请使用持久的目录，例如 `/var/lib/NAME`",
            ),
        );
    }
    if ["/root", "/home", "/etc", "/usr", "/boot", "/bin", "/sbin", "/lib", "/lib64"].into_iter().any(under) {
        return refuse(
            choose("belongs to the operating system or its users", "属于操作系统或其用户"),
            choose("use `/var/lib/NAME` or `/data/NAME`", "请使用 `/var/lib/NAME` 或 `/data/NAME`"),
        );
    }
    if ["/var/lib/kuboard-ha", "/opt/kuboard-ha", "/var/lib/docker"].into_iter().any(under) {
        return refuse(
            choose("is used by kuboard-ha or Docker", "已被 kuboard-ha 或 Docker 使用"),
            choose(
                "use a different directory, such as `/var/lib/NAME`",
                "请换一个目录，例如 `/var/lib/NAME`",
            ),
        );
    }
    if ["/var", "/var/lib", "/var/log", "/var/cache", "/opt", "/srv"].contains(&text) {
        return refuse(
            choose("is shared with other programs", "是与其他程序共用的目录"),
            choose("use a subdirectory, such as `/var/lib/NAME`", "请使用它的子目录，例如 `/var/lib/NAME`"),
        );
    }

    Ok(text.to_owned())
}
