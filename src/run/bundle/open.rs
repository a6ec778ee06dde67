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
use crate::language::{choose, tr};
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
        return Err(unreadable(
            path,
            &io::Error::other(choose("it is not a regular file", "它不是普通文件")),
        ));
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
        let cause = tr!(
            "its image for {} does not match the digest in kuboard.image",
            "其中 {} 的镜像与 kuboard.image 中的摘要不符",
            entry.arch
        );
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
    let message = tr!("cannot read the bundle {}", "无法读取离线包 {}", path.display());
    let hint = tr!(
        "check the path. To make a bundle on a machine with internet access:\n  {MAKE}",
        "请检查路径。在能访问互联网的机器上制作离线包：\n  {MAKE}"
    );
    BundleError::new(BundleErrorKind::Usage, message, hint).because(error)
}

fn unusable(path: &Path, fault: &BundleFault) -> BundleError {
    let hint = match fault {
        BundleFault::Foreign => {
            tr!(
                "if you have compressed the bundle, decompress it. To make a bundle:\n  {MAKE}",
                "如果你压缩过离线包，请先解压。制作离线包：\n  {MAKE}"
            )
        }
        BundleFault::Newer => {
            tr!("use the version of kuboard-ha that made the bundle", "请使用制作该离线包的 kuboard-ha 版本")
        }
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
    let message = tr!("the bundle {} does not match the inventory", "离线包 {} 与清单不符", path.display());
    let hint = tr!(
        "make a bundle from this inventory, on a machine with internet access:\n  {MAKE}",
        "请在能访问互联网的机器上用这份清单制作离线包：\n  {MAKE}"
    );
    BundleError { causes, ..BundleError::new(BundleErrorKind::Content, message, hint) }
}

/// Lists what the inventory needs and the bundle does not have.
fn differences(index: &BundleIndex, inventory: &Inventory) -> BTreeSet<String> {
    let mut differences = BTreeSet::new();
    let image = &inventory.kuboard.image;
    if inventory.kuboard.is_present() && index.image.as_ref() != Some(image) {
        differences.insert(match &index.image {
            Some(found) => tr!(
                "kuboard.image is {image}, but the bundle has {found}",
                "kuboard.image 是 {image}，但离线包中是 {found}"
            ),
            None => tr!(
                "kuboard.image is {image}, but the bundle has no image",
                "kuboard.image 是 {image}，但离线包中没有镜像"
            ),
        });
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
                    tr!("a build with a different digest for {arch}", "的 {arch} 安装包摘要不同")
                }
                Some(entry) => tr!("{}", "的版本是 {}", entry.version),
                None => tr!("none for {arch}", "没有它的 {arch} 安装包"),
            };
            differences.insert(tr!(
                "the inventory needs {}, but the bundle has {found}",
                "清单需要 {}，但离线包中{found}",
                wanted.title()
            ));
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
            "This host needs archives for {arch} that are not in the bundle.",
            "这台主机需要 {arch} 的安装包，但离线包中没有。"
        );
        let hint = tr!(
            "make a bundle that includes this architecture, and check the output for anything that was left out:\n  {MAKE} --arch amd64,arm64",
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
