//! `download` and `image_archive`: an address with its digests.

use std::collections::BTreeMap;

use crate::inventory::model::Download;
use crate::inventory::problem::ValueError;
use crate::inventory::read::{Reading, SectionReader};
use crate::inventory::{UrlError, WebUrl, scalar};
use crate::resource::{Arch, shown_address};

/// Reads the section.
pub(super) fn download(reading: Reading<'_>, section: SectionReader<'_>) -> Download {
    let url = section.value("url", |text| source(reading, text));
    let mut sha256 = BTreeMap::new();
    if let Some(below) = section.section("sha256") {
        for (key, arch) in [("amd64", Arch::Amd64), ("arm64", Arch::Arm64)] {
            if let Some(digest) = below.value(key, scalar::sha256) {
                sha256.insert(arch, digest);
            }
        }
        below.report_unknown_keys();
    }
    section.report_unknown_keys();
    Download { url, sha256 }
}

/// Parses `http(s)://…`, or the absolute path of a file on this machine.
fn source(reading: Reading<'_>, text: &str) -> Result<String, ValueError> {
    let mut rest = text;
    while let Some((_, after)) = rest.split_once('{') {
        let Some((name, after)) = after.split_once('}') else { break };
        if !["version", "arch"].contains(&name) {
            let message = format!("unknown placeholder `{{{name}}}`");
            return Err(ValueError::new(message, "write `{version}` or `{arch}`"));
        }
        rest = after;
    }
    if rest.contains(['{', '}']) {
        return Err(ValueError::new(
            format!("`{}` has an unmatched brace", shown_address(text)),
            "write placeholders as `{version}` and `{arch}`",
        ));
    }

    let example = text.replace("{version}", "v1").replace("{arch}", "amd64");
    let is_plain = !text.contains([' ', '"', '\'', '\\', '`', '$']);
    match WebUrl::parse(&example) {
        Ok(_) | Err(UrlError::Unicode(_)) if is_plain => Ok(text.to_owned()),
        Err(UrlError::NoScheme) => {
            Ok(reading.context.resolve(scalar::path(text)?).to_string_lossy().into_owned())
        }
        Err(UrlError::Scheme(scheme)) => Err(ValueError::new(
            format!("`{scheme}://` is not supported"),
            "write an `http://` or `https://` address, or the path of a file on this machine",
        )),
        Err(UrlError::Login) => Err(ValueError::new(
            "the address contains a login, which every plan would show",
            "use an address without a login, or download the file yourself and write its path",
        )),
        _ => Err(ValueError::new(
            format!("`{}` is not a valid address", shown_address(text)),
            "write it as in `https://mirror.example/FILE`",
        )),
    }
}
