//! Programs that cannot be executed.

use super::evidence::ProgramEvidence;
use super::machine::{elf_machine, libc, other_architecture};
use super::{Evidence, disk};
use crate::event::Cause;

/// systemd's exit status for a program that it could not execute.
const NOT_EXECUTED: i32 = 203;

pub(super) fn cause(evidence: &Evidence) -> Option<Cause> {
    let title = evidence.profile.title;
    let program = evidence.programs.first();
    let path = program.map_or(title, |program| program.path.as_str());
    if let Some(line) = evidence.printed(&[", but the processor of this host is "]) {
        return Some(Cause { message: format!("{}.", super::plain(line)), ..other_architecture("", "", "") });
    }
    if evidence.says(&["exec format error"]) {
        // The programs of a service with a container are those of the engine, which runs.
        if evidence.container.is_some() {
            return Some(other_architecture(
                "The image",
                "another processor",
                &evidence.observed.system.machine,
            ));
        }
        let built = program.map_or("another processor", |program| elf_machine(&program.machine));
        return Some(other_architecture(path, built, &evidence.observed.system.machine));
    }
    if let Some(line) =
        evidence.line(&["no matching manifest for", "does not match the detected host platform"])
    {
        let what = format!("The image has no version for this host's processor ({}).", super::plain(line));
        return Some(Cause { message: what, ..other_architecture("the image", "", "") });
    }
    if let Some(line) = evidence.line(&["version `GLIBC", "version `GLIBCXX", "version 'GLIBC"]) {
        let wanted = line.split(['`', '\'']).nth(1).unwrap_or("a newer version");
        return Some(libc(format!("The C library of this host is too old for {title}: it lacks {wanted}.")));
    }
    if let Some(line) = evidence.line(&["error while loading shared libraries"]) {
        let library =
            line.split("libraries: ").nth(1).and_then(|rest| rest.split(':').next()).unwrap_or("one");
        return Some(Cause::new(
            "host.library",
            format!("{title} needs the library {library}, which is not installed."),
            format!(
                "install the package that contains it; find it with: apt-file search {library}, or dnf provides '*/{library}'"
            ),
        ));
    }
    let failed = evidence.units.iter().any(|unit| !unit.killed && unit.status == NOT_EXECUTED);
    let program = program.filter(|_| failed)?;
    not_executed(program, title)
}

fn not_executed(program: &ProgramEvidence, title: &str) -> Option<Cause> {
    let ProgramEvidence { path, loader, point, options, .. } = program;
    match program.state.as_str() {
        "missing" => Some(Cause::new(
            "program.missing",
            format!("{path} is missing, or is a link to a file that does not exist."),
            "run `kuboard-ha up` again, which installs it",
        )),
        "no-loader" => {
            Some(libc(format!("{path} needs the loader {loader} of the GNU C library, which is missing.")))
        }
        _ if options.split(',').any(|option| option == "noexec") => Some(disk::noexec(path, point, title)),
        "not-executable" => Some(Cause::new(
            "program.not-executable",
            format!("{path} is not executable."),
            format!("check the mode of the file and of its parent directories:\n  namei -l {path}"),
        )),
        _ => None,
    }
}
