//! Text in English and Chinese, formatted from the same values. The command line chooses the language; it is English for programs.

use std::cell::Cell;
use std::fmt::{self, Display, Write as _};
use std::io::{self, ErrorKind};

thread_local! {
    static IS_CHINESE: Cell<bool> = const { Cell::new(false) };
}

/// Like `format!`, with an English and a Chinese text.
macro_rules! tr {
    ($english:literal, $chinese:literal $(, $($arguments:tt)*)?) => {
        if $crate::language::is_chinese() {
            ::std::fmt::format(format_args!($chinese $(, $($arguments)*)?))
        } else {
            ::std::fmt::format(format_args!($english $(, $($arguments)*)?))
        }
    };
}
pub(crate) use tr;

/// Like [`tr!`], for text without values.
pub(crate) fn choose(english: &'static str, chinese: &'static str) -> &'static str {
    if is_chinese() { chinese } else { english }
}

/// Like [`choose`], for a constant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Text(pub &'static str, pub &'static str);

impl Text {
    pub(crate) fn get(self) -> &'static str {
        choose(self.0, self.1)
    }
}

impl Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.get())
    }
}

impl From<Text> for String {
    fn from(text: Text) -> Self {
        text.get().to_owned()
    }
}

/// `1 host`, `2 hosts`.
pub fn count(number: impl Display, noun: &str) -> String {
    let number = number.to_string();
    let ending = match (number.as_str(), noun) {
        ("1", _) => "",
        (_, noun) if noun.ends_with('s') => "es",
        _ => "s",
    };
    format!("{number} {noun}{ending}")
}

/// `3 hosts` or `3 台主机`.
pub(crate) fn counted(number: impl Display, english: &str, chinese: &str) -> String {
    if is_chinese() { format!("{number} {chinese}") } else { count(number, english) }
}

/// A name for a Chinese sentence, with a space on each side where it has a Latin letter. In English it stays as it is.
pub(crate) fn spaced(name: &str) -> String {
    let space = |letter: Option<char>| {
        if is_chinese() && letter.is_some_and(|letter| letter.is_ascii()) { " " } else { "" }
    };
    format!("{}{name}{}", space(name.chars().next()), space(name.chars().last()))
}

/// Translates the common errors of the operating system in `text`, such as `No such file or directory (os error 2)`.
pub(crate) fn with_os_errors(text: &str) -> String {
    let mut translated = text.to_owned();
    if !is_chinese() {
        return translated;
    }

    let numbers = text.split("(os error ").skip(1).filter_map(|rest| rest.split_once(')')?.0.parse().ok());
    for number in numbers {
        let error = io::Error::from_raw_os_error(number);
        if let Some(chinese) = chinese_os_error(error.kind()) {
            translated = translated.replace(&error.to_string(), &format!("{chinese}（错误码 {number}）"));
        }
    }
    translated
}

fn chinese_os_error(kind: ErrorKind) -> Option<&'static str> {
    Some(match kind {
        ErrorKind::NotFound => "文件或目录不存在",
        ErrorKind::PermissionDenied => "没有权限",
        ErrorKind::AlreadyExists => "文件已存在",
        ErrorKind::IsADirectory => "这是目录，不是文件",
        ErrorKind::NotADirectory => "路径中有一部分不是目录",
        ErrorKind::InvalidFilename => "文件名过长",
        ErrorKind::ReadOnlyFilesystem => "文件系统只读",
        ErrorKind::StorageFull => "磁盘空间不足",
        ErrorKind::QuotaExceeded => "超出磁盘配额",
        ErrorKind::ConnectionRefused => "连接被拒绝",
        ErrorKind::ConnectionReset => "连接被对方重置",
        ErrorKind::TimedOut => "连接超时",
        ErrorKind::HostUnreachable => "主机不可达",
        ErrorKind::NetworkUnreachable => "网络不可达",
        _ => return None,
    })
}

/// Who started a run, as the hosts record it: `alice on bastion-1`. In Chinese it is `alice@bastion-1`.
pub(crate) fn user_on_machine(recorded: &str) -> String {
    recorded.replacen(" on ", choose(" on ", "@"), 1)
}

pub(crate) fn is_chinese() -> bool {
    IS_CHINESE.get()
}

/// Sets the language of this thread. A new thread starts with English.
pub(crate) fn set_chinese(is_chinese: bool) {
    IS_CHINESE.set(is_chinese);
}

/// For text that is stored or compared.
pub(crate) fn in_english<T>(write: impl FnOnce() -> T) -> T {
    in_language(false, write)
}

/// Runs `write` with Chinese as the language of all messages on this thread.
pub fn in_chinese<T>(write: impl FnOnce() -> T) -> T {
    in_language(true, write)
}

pub(crate) fn in_language<T>(is_chinese: bool, write: impl FnOnce() -> T) -> T {
    /// Also restores the language after a panic.
    struct Earlier(bool);

    impl Drop for Earlier {
        fn drop(&mut self) {
            set_chinese(self.0);
        }
    }

    let _earlier = Earlier(IS_CHINESE.replace(is_chinese));
    write()
}

/// Makes text from hosts and files safe for a terminal: control characters except line ends become `\xNN`, tabs become spaces, and
/// marks that change the direction of writing are removed.
pub fn clean(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\n' => safe.push('\n'),
            '\t' => safe.push_str("    "),
            '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {}
            c if c.is_control() => {
                let _ = write!(safe, "\\x{:02x}", u32::from(c));
            }
            c => safe.push(c),
        }
    }
    safe
}
