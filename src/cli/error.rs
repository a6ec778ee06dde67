//! Errors for users: what failed, why, and what to do next.

use std::error::Error;
use std::fmt::Write as _;

use crate::cli::exit::Exit;
use crate::cli::invocation::with_options;
use crate::cli::language::tr;
use crate::cli::output::text::{Canvas, Tone, clean, clean_line, columns, count, wrap};
use crate::event::causes;
use crate::host::{HostError, HostErrorKind};
use crate::language::{choose, with_os_errors};
use crate::plan::model::Finding;
use crate::resource::HostName;

/// Why a command ends early.
#[derive(Clone, Debug)]
#[must_use]
pub struct CliError {
    /// The exit code.
    pub kind: Exit,
    /// What failed, one sentence without a full stop.
    pub error: String,
    /// Why, the most general cause first.
    pub causes: Vec<String>,
    /// What to do next.
    pub hints: Vec<String>,
    /// Details that are printed before the error, such as lines of the inventory.
    pub report: Box<str>,
    /// The same details for programs.
    pub findings: Box<[Finding]>,
    /// The number of changes before the error.
    pub changed: usize,
}

impl CliError {
    /// An error with this exit code.
    pub fn new(kind: Exit, error: impl Into<String>) -> Self {
        Self {
            kind,
            error: error.into(),
            causes: Vec::new(),
            hints: Vec::new(),
            report: Box::default(),
            findings: Box::default(),
            changed: 0,
        }
    }

    /// Adds the messages of `source` and its sources as causes.
    pub fn because(mut self, source: &dyn Error) -> Self {
        self.causes.extend(causes(source));
        self
    }

    /// Adds what to do next.
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hints.push(hint.into());
        self
    }

    /// Adds details.
    pub fn report(self, report: String) -> Self {
        Self { report: report.into(), ..self }
    }

    /// Adds details for programs.
    pub fn findings(self, findings: impl IntoIterator<Item = Finding>) -> Self {
        Self { findings: findings.into_iter().collect(), ..self }
    }

    /// Adds the number of changes before the error.
    pub fn after(self, changed: usize) -> Self {
        Self { changed, ..self }
    }

    /// The error for a host that cannot be used.
    pub fn host(name: &HostName, error: &HostError) -> Self {
        let kind = match error.kind {
            HostErrorKind::Local => Exit::Unexpected,
            _ => Exit::Unreachable,
        };
        let failed = Self::new(kind, tr!("cannot use {name}", "无法使用 {name}")).because(error);
        match (&error.hint, error.kind) {
            (Some(hint), _) => failed.hint(hint),
            (None, HostErrorKind::Disconnected) => failed.hint(choose(
                "run the same command again. It will wait for any steps that are still running on the host",
                "再次执行同一条命令。它会等待主机上仍在运行的步骤",
            )),
            (None, _) => failed,
        }
    }

    /// The text for people, ending with a line end.
    pub fn render(&self, canvas: &Canvas) -> String {
        let mut text = match self.report.trim_end() {
            "" => String::new(),
            report => format!("{report}\n\n"),
        };
        let mut say = |label: &str, tone, line: &str| {
            // A full-width colon includes its own space.
            let gap = choose(" ", "");
            let indent = columns(label) + gap.len();
            let lines = wrap(&with_os_errors(line), canvas.width.saturating_sub(indent));
            let margin = format!("\n{}", " ".repeat(indent));
            let _ = writeln!(text, "{}{gap}{}", canvas.paint(tone, label), lines.join(&margin));
        };
        say(&tr!("error:", "错误："), Tone::Bad, &clean_line(&self.error));
        for cause in &self.causes {
            say(&tr!("  because", "  原因："), Tone::Dim, &clean(cause));
        }
        for hint in &self.hints {
            say(&tr!("hint:", "建议："), Tone::Good, &with_options(&clean(hint)));
        }
        if self.changed > 0 {
            let (number, changes) = (self.changed, changes(self.changed));
            text += &tr!("{changes} made before the error.\n", "出错之前已执行 {number} 项变更。\n");
        }
        text
    }
}

/// `1 change was`, `4 changes were`.
fn changes(number: usize) -> String {
    format!("{} {}", count(number, "change"), if number == 1 { "was" } else { "were" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_causes_and_hints() {
        let error = HostError::new(HostErrorKind::HostKeyUnknown, "the host key is not known here")
            .hint("accept it:\n  ssh root@10.0.0.1 true");
        let text =
            CliError::host(&HostName::new("etcd2"), &error).render(&Canvas { width: 72, ..Canvas::PLAIN });
        expect_test::expect![[r#"
            error: cannot use etcd2
              because the host key is not known here
            hint: accept it:
                    ssh root@10.0.0.1 true
        "#]]
        .assert_eq(&text);
    }

    #[test]
    fn errors_during_a_run_count_the_changes() {
        let error = CliError::new(Exit::Locked, "etcd2 is locked by run r1").after(4);
        let text = error.render(&Canvas { width: 72, ..Canvas::PLAIN });
        assert_eq!(text, "error: etcd2 is locked by run r1\n4 changes were made before the error.\n");
    }
}
