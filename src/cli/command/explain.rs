//! `explain`: explains a code.

use std::fmt::Write as _;

use clap::Args;
use regex::Regex;

use crate::cli::error::CliError;
use crate::cli::exit::Exit;
use crate::cli::language::is_chinese;
use crate::cli::output::console::Console;
use crate::codes;
use crate::language::{choose, tr};

/// Explain the code of a finding or of the cause of a failure
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  kuboard-ha explain                     list all codes
  kuboard-ha explain etcd.lost-quorum")]
pub struct ExplainArgs {
    /// The code in square brackets at the end of a message
    code: Option<String>,
}

pub(super) fn run(args: &ExplainArgs, console: &Console) -> Result<Exit, CliError> {
    let all = if is_chinese() { codes::chinese().clone() } else { codes::all() };
    let Some(code) = args.code.as_deref().map(|code| code.trim_matches(['[', ']'])) else {
        let mut list = String::new();
        for (code, explanation) in all {
            let _ = writeln!(list, "{code:30} {}", explanation.summary);
        }
        console.text(&list)?;
        return Ok(Exit::Ok);
    };
    let Some(explanation) = all.get(code) else {
        let unknown = CliError::new(Exit::Usage, tr!("there is no code {code}", "没有诊断码 {code}"));
        return Err(match codes::closest(code) {
            Some(close) => unknown.hint(tr!("did you mean {close}?", "是不是想写 {close}？")),
            None => unknown.hint(choose(
                "`kuboard-ha explain` lists all codes",
                "`kuboard-ha explain` 会列出全部诊断码",
            )),
        });
    };
    let canvas = console.canvas();
    // The Chinese pages have one line for each paragraph.
    let text = without_links(explanation.text);
    let text = if is_chinese() { canvas.wrapped(&text) } else { text + "\n" };
    console.text(&format!("{code}\n\n{text}"))?;
    Ok(Exit::Ok)
}

/// Turns `[text](../page.md#section)` into `text (docs/page.md#section)`.
fn without_links(text: &str) -> String {
    let Ok(link) = Regex::new(r"\[([^\]]+)\]\(([^) ]+)\)") else { return text.to_owned() };
    link.replace_all(text, "$1 ($2)").replace("(../", if is_chinese() { "(docs/zh-CN/" } else { "(docs/" })
}
