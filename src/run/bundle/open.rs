//! Verifies a bundle, and compares it with the inventory and the hosts.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Seek as _};
use std::path::Path;

use super::{BundleError, BundleErrorKind, archives, pin};
use crate::artifact::bundle::{BundleFault, BundleIndex, is_pinned_image};
use crate::artifact::counted::ByteProgress;
use crate::codes::KUBOARD_NO_DIGEST;
use crate::facts::Facts;
use crate::inventory::Inventory;
use crate::inventory::bundled::PACKAGES;
use crate::inventory::model::BundleSource;
use crate::inventory::release::DOCKER;
use crate::inventory::release::IMAGE;
use crate::language::tr;
use crate::plan::goal::Goal;
use crate::plan::model::{Finding, Planning, Severity};
use crate::planner::deployment;
use crate::run::sources::staged;

const MAKE: &str = "kuboard-ha bundle --to FILE";

/// Reads the whole bundle, and makes it the source of all archives of the inventory; blocks.
pub(crate) fn open(
    path: &Path,
    inventory: &mut Inventory,
    progress: ByteProgress<'_>,
) -> Result<(), BundleError> {
    // Opening a pipe would wait for a writer.
    if !path.metadata().map_err(|error| unreadable(path, &error))?.is_file() {
        return Err(unreadable(path, &io::Error::other("it is not a regular file")));
    }
    let mut file = File::open(path).map_err(|error| unreadable(path, &error))?;
    let index = BundleIndex::read(&file).map_err(|fault| unusable(path, &fault))?;

    if let Some(docker) = index.archives.iter().find(|entry| entry.product == DOCKER) {
        inventory.default_to_docker(&docker.version);
    }
    let differences = differences(&index, inventory);
    if !differences.is_empty() {
        return Err(mismatch(path, differences.into_iter().collect()));
    }

    file.rewind().map_err(|error| unreadable(path, &error))?;
    index.verify(&file, progress).map_err(|fault| unusable(path, &fault))?;

    let images = || index.archives.iter().filter(|entry| entry.product == IMAGE);
    let image = &inventory.kuboard.image;
    if inventory.kuboard.image_archive.is_none()
        && let Some(pin) = pin(inventory)
        && let Some(entry) = images().find(|entry| !is_pinned_image(path, entry, image, &pin))
    {
        let cause = format!("its image for {} does not have the digest in kuboard.image", entry.arch);
        return Err(mismatch(path, vec![cause]));
    }

    let images = match &inventory.kuboard.image_archive {
        Some(archive) => archive.sha256.clone(),
        None => images().map(|entry| (entry.arch, entry.sha256.clone())).collect(),
    };
    let digests = index.archives.iter().map(|entry| entry.sha256.clone()).collect();
    inventory.use_bundle(BundleSource { path: path.to_owned(), digests }, images);
    inventory.use_package_sets(index.into_package_sets(&file).map_err(|fault| unusable(path, &fault))?);
    Ok(())
}

fn unreadable(path: &Path, error: &io::Error) -> BundleError {
    let message = format!("cannot read the bundle {}", path.display());
    let hint = format!("check the path. To make a bundle on a machine with internet access:\n  {MAKE}");
    BundleError::new(BundleErrorKind::Usage, message, hint).because(error)
}

fn unusable(path: &Path, fault: &BundleFault) -> BundleError {
    let hint = match fault {
        BundleFault::Foreign => {
            format!("if you have compressed the bundle, decompress it. To make one:\n  {MAKE}")
        }
        BundleFault::Newer => "use the version of kuboard-ha that made the bundle".to_owned(),
        BundleFault::Damaged(_) => {
            tr!(
                "the file is damaged: copy it again, and compare the output of sha256sum on both machines",
                "文件已损坏：请重新复制，并在两台机器上比对 sha256sum 的输出"
            )
        }
    };
    BundleError::new(
        BundleErrorKind::Content,
        tr!("cannot use the bundle {}", "无法使用离线包 {}", path.display()),
        hint,
    )
    .because(fault)
}

fn mismatch(path: &Path, causes: Vec<String>) -> BundleError {
    let message = format!("the bundle {} does not match the inventory", path.display());
    let hint = format!("make a bundle from this inventory, on a machine with internet access:\n  {MAKE}");
    BundleError { causes, ..BundleError::new(BundleErrorKind::Content, message, hint) }
}

/// Lists what the inventory needs and the bundle does not have.
fn differences(index: &BundleIndex, inventory: &Inventory) -> BTreeSet<String> {
    let mut differences = BTreeSet::new();
    let image = &inventory.kuboard.image;
    if inventory.kuboard.is_present() && index.image.as_ref() != Some(image) {
        let found = index.image.as_deref().unwrap_or("no image");
        differences.insert(format!("kuboard.image is {image}, but the bundle has {found}"));
    }

    for arch in &index.architectures {
        for wanted in archives(inventory, *arch).into_iter().flatten() {
            let of_product =
                index.archives.iter().filter(|entry| entry.product == wanted.product && entry.arch == *arch);
            let closest = of_product
                .max_by_key(|entry| (entry.sha256 == wanted.sha256, entry.version == wanted.version));

            let found = match closest {
                Some(entry) if entry.sha256 == wanted.sha256 => continue,
                Some(entry) if entry.version == wanted.version => {
                    format!("a build with another digest for {arch}")
                }
                Some(entry) => entry.version.clone(),
                None => format!("none for {arch}"),
            };
            differences.insert(format!("the inventory needs {}, but the bundle has {found}", wanted.title()));
        }
    }
    differences
}

/// Blocks if a host needs an archive for an architecture that the bundle does not have.
pub(in crate::run) fn report_missing(
    inventory: &Inventory,
    facts: &Facts,
    goal: &Goal,
    planning: &mut Planning,
) {
    let Some(bundle) = &inventory.bundle else { return };

    // The first part of an operation must not start if a later one cannot end.
    let later = (*goal != Goal::MoveOut && !planning.only_repairs()).then(|| deployment(inventory, facts));
    let mut hosts: BTreeSet<_> = staged(&planning.plan)
        .chain(later.iter().flat_map(staged))
        .filter(|(_, artifact)| {
            ![crate::run::BACKUP, PACKAGES].contains(&artifact.product.as_str())
                && !bundle.digests.contains(&artifact.sha256)
        })
        .map(|(host, _)| host.clone())
        .collect();

    // The digests of the image are those of the bundle, so the inventory cannot add one.
    let without_image =
        planning.findings.extract_if(.., |finding| finding.code == KUBOARD_NO_DIGEST && finding.blocks());
    hosts.extend(without_image.filter_map(|finding| finding.host));

    for host in hosts {
        let Some(arch) = facts.host(&host).and_then(|observed| observed.system.arch) else { continue };
        let message = tr!(
            "This host needs archives for {arch} that the bundle does not have.",
            "这台主机需要 {arch} 的安装包，但离线包中没有。"
        );
        let hint = tr!(
            "make a bundle with this architecture, and read what it leaves out:\n  {MAKE} --arch amd64,arm64",
            "请制作包含这种架构的离线包，并留意它略过的内容：\n  {MAKE} --arch amd64,arm64"
        );
        let finding = Finding::on(&host, Severity::Blocked, "bundle.architecture", message);
        planning.findings.push(finding.hint(hint));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::artifact::bundle::BundleEntry;
    use crate::inventory::sample::members;
    use crate::resource::{Arch, Artifact};

    #[test]
    fn bundle_of_etcd_3_6_serves_the_upgrade_and_the_rollback() {
        let with = |version: &str| {
            let mut inventory = members(3);
            version.clone_into(&mut inventory.etcd.version);
            inventory
        };
        let entry = |Artifact { product, version, sha256, .. }| BundleEntry {
            product,
            version,
            arch: Arch::Amd64,
            sha256,
            bytes: 1,
        };
        let made_from = |inventory: &Inventory| {
            let entries = archives(inventory, Arch::Amd64).into_iter().flatten().map(entry).collect();
            BundleIndex::new(vec![Arch::Amd64], Some(inventory.kuboard.image.clone()), entries)
        };
        let index = made_from(&with("3.6.14"));
        for version in ["3.6.14", "3.5.33"] {
            assert_eq!(differences(&index, &with(version)), BTreeSet::new(), "{version}");
        }
        let missing = Vec::from_iter(differences(&made_from(&with("3.5.33")), &with("3.6.14")));
        assert_eq!(missing, ["the inventory needs etcd 3.6.14, but the bundle has 3.5.33"]);
    }
}
