//! The command line. Only this folder reads arguments, the environment and the user's files, prints, and sets exit codes.

pub mod command;
pub mod engine;
pub mod error;
pub mod exit;
pub mod output;
mod run_error;
mod secrets;
pub mod signals;
pub mod site;

use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::Path;

use clap::{ArgAction, Args, CommandFactory as _, FromArgMatches as _, Parser};

use crate::cli::command::Command;
use crate::cli::error::CliError;
use crate::cli::exit::Exit;
use crate::cli::output::console::{ColorMode, Console, OutputMode, OutputOptions};
use crate::host::ssh::askpass;
pub use crate::run::files;

/// Turn Linux hosts into a highly available Kuboard over SSH
///
/// Describe your hosts in one file, then run `kuboard-ha up`. You can repeat it, interrupt it, and continue from another
/// machine.
#[derive(Debug, Parser)]
#[command(name = "kuboard-ha", version, max_term_width = 100, after_help = EXAMPLES)]
pub struct Cli {
    /// Options of every command.
    #[command(flatten)]
    pub global: Global,
    /// The command.
    #[command(subcommand)]
    pub command: Command,
}

/// Options of every command.
#[derive(Debug, Args)]
pub struct Global {
    /// The format of the output. Results go to stdout, progress to stderr
    #[arg(short, long, global = true, value_enum, default_value = "auto", value_name = "FORM", help_heading = EVERYWHERE)]
    pub output: OutputMode,
    /// When to use colours. `auto` respects `NO_COLOR`
    #[arg(long, global = true, value_enum, default_value = "auto", value_name = "WHEN", help_heading = EVERYWHERE)]
    pub color: ColorMode,
    /// Print single steps. Use it twice for all details, also of known findings
    #[arg(short, long, global = true, action = ArgAction::Count, help_heading = EVERYWHERE)]
    pub verbose: u8,
    /// Print only errors and the result: no progress, warnings or notes
    #[arg(short, long, global = true, conflicts_with = "verbose", help_heading = EVERYWHERE)]
    pub quiet: bool,
    /// The number of hosts to work on at the same time
    #[arg(long, global = true, default_value = "32", value_name = "N", help_heading = EVERYWHERE)]
    pub parallel: NonZeroUsize,
}

/// The heading of the options of every command.
const EVERYWHERE: &str = "Options of every command";

const EXAMPLES: &str = "\
Examples:
  kuboard-ha init > inventory.yaml     write a starter inventory
  kuboard-ha check                     check the inventory and the hosts
  kuboard-ha plan                      show what `up` would change, and why
  kuboard-ha up                        make the hosts match the inventory
  kuboard-ha status --watch            show the state of the cluster
  kuboard-ha status -o json | jq .verdict

`check`, `plan`, `up`, `status` and `backup` read the inventory from their argument,
$KUBOARD_HA_INVENTORY, or ./inventory.yaml.
`kuboard-ha --help` lists the exit codes.";

/// Runs the command line of this process.
pub fn run() -> Exit {
    if let Some(socket) = std::env::var_os(askpass::VARIABLE) {
        let prompt = std::env::args_os().nth(1).unwrap_or_default();
        let answered = askpass::ask(Path::new(&socket), &prompt.to_string_lossy());
        return if answered.unwrap_or(false) { Exit::Ok } else { Exit::Unexpected };
    }
    let parsed = program()
        .try_get_matches_from(arguments(std::env::args_os()))
        .and_then(|matches| Cli::from_arg_matches(&matches));
    let cli = match parsed {
        Ok(cli) => cli,
        Err(error) => {
            let _ = error.print();
            return if error.use_stderr() { Exit::Usage } else { Exit::Ok };
        }
    };
    let console = Console::new(OutputOptions {
        mode: cli.global.output,
        color: cli.global.color,
        verbose: cli.global.verbose,
        quiet: cli.global.quiet,
    });
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            console.fail(&CliError::new(Exit::Unexpected, "cannot start the program").because(&error));
            return Exit::Unexpected;
        }
    };
    let result = runtime.block_on(cli.command.run(&cli.global, &console));
    // A thread may still wait for standard input or ssh.
    runtime.shutdown_background();
    result.unwrap_or_else(|error| {
        console.fail(&error);
        error.kind
    })
}

/// The definition of the command line. Its long help lists the exit codes.
fn program() -> clap::Command {
    let codes = format!(
        "{EXAMPLES}\n\nExit codes (if several apply, the first of 3, 4, 5 and 10):\n{}",
        Exit::table()
    );
    Cli::command().after_long_help(codes)
}

/// Removes `--help` after `help`, because clap would reject it.
fn arguments(given: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut all: Vec<OsString> = given.collect();
    if all.get(1).is_some_and(|command| command == "help") {
        all.retain(|word| word != "--help" && word != "-h");
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_definition_of_the_command_line_is_valid() {
        Cli::command().debug_assert();
    }
}
