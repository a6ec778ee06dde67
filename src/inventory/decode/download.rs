//! `download` and `image_archive`: an address with its digests.

use std::collections::BTreeMap;

use crate::inventory::model::Download;
use crate::inventory::problem::ValueError;
use crate::inventory::read::{Reading, SectionReader};
use crate::inventory::{UrlError, WebUrl, scalar};
use crate::language::{choose, tr};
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
            let message = tr!("unknown placeholder `{{{name}}}`", "未知的占位符 `{{{name}}}`");
            return Err(ValueError::new(
                message,
                choose("write `{version}` or `{arch}`", "请写 `{version}` 或 `{arch}`"),
            ));
        }
        rest = after;
    }
    if rest.contains(['{', '}']) {
        return Err(ValueError::new(
            tr!("`{}` has an unmatched brace", "`{}` 中的花括号不配对", shown_address(text)),
            choose("use the placeholders `{version}` and `{arch}`", "占位符请写成 `{version}` 和 `{arch}`"),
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
            tr!("`{scheme}://` is not supported", "不支持 `{scheme}://`"),
            choose(
                "use an `http://` or `https://` address, or the path of a file on this machine",
                "请填写 `http://` 或 `https://` 地址，或本机上的文件路径",
            ),
        )),
        Err(UrlError::Login) => Err(ValueError::new(
            choose(
                "the address contains credentials, which would appear in every plan",
                "地址中含有凭据，它们会出现在每份计划中",
            ),
            choose(
                "use an address without credentials, or download the file yourself and specify its path",
                "请使用不含凭据的地址，或者自行下载文件并填写它的路径",
            ),
        )),
        _ => Err(ValueError::new(
            tr!("`{}` is not a valid address", "`{}` 不是有效的地址", shown_address(text)),
            choose(
                "use an address such as `https://mirror.example/FILE`",
                "请写成 `https://mirror.example/FILE` 的形式",
            ),
        )),
    }
}
