//! Processor, C library and SELinux.

use super::Evidence;
use crate::event::Cause;

/// The cause for a processor without releases.
pub fn architecture(what: impl Into<String>) -> Cause {
    Cause::new("host.architecture", what, "use a host with one of these processors; check with: uname -m")
}

/// The cause for a program that was built for another processor.
pub(crate) fn other_architecture(program: &str, built: &str, machine: &str) -> Cause {
    Cause::new(
        "host.architecture",
        format!("{program} is built for {built}, but the processor of this host is {machine}."),
        "name the archive or image for this processor in the inventory (download.url and download.sha256, or image)",
    )
}

/// The cause for a C library that is missing or too old.
pub(super) fn libc(what: String) -> Cause {
    Cause::new(
        "host.glibc",
        what,
        "use a system with glibc 2.17 or later, such as Debian 11 or RHEL 8; check with: ldd --version",
    )
}

pub(super) fn denied(evidence: &Evidence) -> Option<Cause> {
    let process = evidence.profile.process;
    let line = evidence.kernel.iter().rev().find(|line| {
        let comm =
            line.split_once("comm=\"").and_then(|(_, rest)| rest.split('"').next()).unwrap_or_default();
        // A permissive SELinux logs the denial and allows the access.
        let is_denied = line.contains("avc:") && !line.contains("permissive=1");
        is_denied && comm.trim_matches(['(', ')']).starts_with(process) && !process.is_empty()
    })?;
    let word = |name: &str| {
        let rest = line.split_once(name).map(|(_, rest)| rest)?;
        Some(rest.split([' ', '"']).find(|word| !word.is_empty())?.to_owned())
    };
    let what = line.split_once('{').and_then(|(_, rest)| rest.split('}').next()).unwrap_or_default().trim();
    let on = word(" path=").or_else(|| word(" name=")).unwrap_or_else(|| "a file".to_owned());
    let hint = match evidence.programs.iter().find(|program| program.path.ends_with(&on)) {
        Some(program) => {
            format!("restore the SELinux label of the program:\n  restorecon -Rv {}", program.path)
        }
        None => "restore the SELinux label of that path:\n  restorecon -Rv PATH".to_owned(),
    };
    Some(Cause::new(
        "selinux.denied",
        format!("SELinux denied {} access to {on} ({what}).", evidence.profile.title),
        format!("{hint}\nsee every denial: ausearch -m avc -ts recent"),
    ))
}

/// The processor for the machine field of an ELF header: `x86_64`.
pub(super) fn elf_machine(bytes: &str) -> &'static str {
    match bytes {
        "3e00" => "x86_64",
        "b700" => "aarch64",
        "0300" => "i386",
        "2800" => "32-bit arm",
        "f300" => "riscv",
        "1500" => "ppc64le",
        "0016" => "s390x",
        _ => "another processor",
    }
}
