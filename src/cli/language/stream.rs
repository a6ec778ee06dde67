//! A language for each output stream: under a Chinese locale, a piped stdout is English while the terminal stays Chinese.
//!
//! Findings and step titles are formatted when they are planned, so the language must be right by then. A command starts in the
//! language of stderr, and selects that of stdout before it plans anything that its result shows.

use std::cell::Cell;

use crate::language::{in_language, is_chinese, set_chinese};

thread_local! {
    /// Commands and views run on the main thread.
    static IS_SPLIT: Cell<bool> = const { Cell::new(false) };
}

/// Makes stdout English and stderr Chinese. Until then, [`Stream`] leaves the language of the thread as it is.
pub(in crate::cli) fn split() {
    IS_SPLIT.set(true);
}

/// Whether the two streams have different languages.
pub(crate) fn is_split() -> bool {
    IS_SPLIT.get()
}

/// The stream that a text is formatted for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stream {
    Stdout,
    Stderr,
}

impl Stream {
    pub(crate) fn is_chinese(self) -> bool {
        if is_split() { self == Self::Stderr } else { is_chinese() }
    }

    /// Uses the stream's language from now on.
    pub(crate) fn select_language(self) {
        set_chinese(self.is_chinese());
    }

    /// Runs `write` in the stream's language.
    pub(crate) fn in_language<T>(self, write: impl FnOnce() -> T) -> T {
        in_language(self.is_chinese(), write)
    }
}

/// Returns the value in the language of stdout, or the error in that of stderr. `attempt` may run twice.
pub(crate) fn result_or_error<T, E>(attempt: impl Fn() -> Result<T, E>) -> Result<T, E> {
    match Stream::Stdout.in_language(&attempt) {
        Err(error) if is_split() => Err(Stream::Stderr.in_language(&attempt).err().unwrap_or(error)),
        result => result,
    }
}
