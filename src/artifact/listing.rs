//! The members of an archive, with checks of names and links: when root unpacks the archive, with or without
//! its top folder, nothing is written outside the target folder.

use std::collections::BTreeMap;

use super::error::ArchiveProblem;

/// Limit in bytes; release archives have shorter names.
const LONGEST_NAME: usize = 1024;

/// The members of an archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    /// The folder that contains everything, if there is one; it is removed when the archive is unpacked.
    pub top: Option<String>,
    /// By path below `top`, or below the root of the archive; without `top` itself.
    pub members: BTreeMap<String, Kind>,
}

/// The type of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A file.
    File {
        /// Its size.
        bytes: u64,
    },
    /// A folder.
    Folder,
    /// A symbolic link to a target inside the archive.
    Symlink {
        /// The target as written in the link.
        target: String,
    },
    /// Another name of an earlier file.
    HardLink {
        /// The path of that file in the archive.
        target: String,
    },
}

/// Collects members by their path in the archive.
#[derive(Default)]
pub(super) struct ListingBuilder(BTreeMap<String, Kind>);

impl ListingBuilder {
    /// Adds a member with a name from [`safe_name`].
    pub(super) fn add(&mut self, name: &str, kind: Kind) -> Result<(), ArchiveProblem> {
        match &kind {
            Kind::Symlink { target } => check_symlink(name, target)?,
            Kind::HardLink { target } => {
                if !matches!(self.0.get(target), Some(Kind::File { .. })) {
                    return Err(ArchiveProblem::Link { member: name.into(), target: target.clone() });
                }
            }
            Kind::File { .. } | Kind::Folder => {}
        }
        match self.0.insert(name.to_owned(), kind) {
            None => Ok(()),
            Some(Kind::Folder) if self.0.get(name) == Some(&Kind::Folder) => Ok(()),
            Some(_) => Err(ArchiveProblem::Name { member: name.into(), why: "appears twice" }),
        }
    }

    /// Checks the folders and returns the listing.
    pub(super) fn finish(self) -> Result<Listing, ArchiveProblem> {
        for name in self.0.keys() {
            let mut above = name.as_str();
            while let Some((folder, _)) = above.rsplit_once('/') {
                if !matches!(self.0.get(folder), None | Some(Kind::Folder)) {
                    let why = "is inside something that is not a directory";
                    return Err(ArchiveProblem::Name { member: name.clone(), why });
                }
                above = folder;
            }
        }
        let top = self.top();
        let members = match &top {
            None => self.0,
            Some(top) => {
                let below = |name: String| name.strip_prefix(top)?.strip_prefix('/').map(ToOwned::to_owned);
                self.0.into_iter().filter_map(|(name, kind)| Some((below(name)?, kind))).collect()
            }
        };
        Ok(Listing { top, members })
    }

    fn top(&self) -> Option<String> {
        let first = |name: &str| name.split('/').next().unwrap_or_default().to_owned();
        let top = first(self.0.keys().next()?);
        let all_below = self
            .0
            .iter()
            .all(|(name, kind)| first(name) == top && (name.contains('/') || *kind == Kind::Folder));
        all_below.then_some(top)
    }
}

/// The name without a leading `./` and, for a folder, a trailing `/`. Empty for the root itself.
pub(super) fn safe_name(bytes: &[u8], folder: bool) -> Result<String, ArchiveProblem> {
    let refuse = |why| {
        let head = &bytes[..bytes.len().min(200)];
        Err(ArchiveProblem::Name { member: head.escape_ascii().to_string(), why })
    };
    let Ok(name) = str::from_utf8(bytes) else { return refuse("has a name that is not UTF-8") };
    if name.len() > LONGEST_NAME {
        return refuse("has a name that is too long");
    }
    if name.chars().any(char::is_control) {
        return refuse("has control characters in its name");
    }
    if name.starts_with('/') {
        return refuse("has an absolute path");
    }
    let name = if folder { name.strip_suffix('/').unwrap_or(name) } else { name };
    let name = if folder && name == "." { "" } else { name.strip_prefix("./").unwrap_or(name) };
    if name.is_empty() && folder {
        return Ok(String::new());
    }
    for part in name.split('/') {
        match part {
            ".." => return refuse("leaves the archive with `..`"),
            "" | "." => return refuse("has a path that is not normalized"),
            _ => {}
        }
    }
    Ok(name.to_owned())
}

/// A link may go up inside its top folder and then down. `..` after a name is refused: if the name is itself
/// a link, `..` leads somewhere else.
fn check_symlink(name: &str, target: &str) -> Result<(), ArchiveProblem> {
    // A member in the root cannot go up; one in the top folder must not leave it.
    let may_climb = name.split('/').count().saturating_sub(2);
    let parts: Vec<&str> = target.split('/').filter(|part| *part != ".").collect();
    let climbs = parts.iter().take_while(|part| **part == "..").count();
    let descends = parts[climbs..].iter().all(|part| *part != "..");
    let plain = !target.is_empty() && !target.starts_with('/') && !target.chars().any(char::is_control);
    if plain && climbs <= may_climb && descends {
        Ok(())
    } else {
        Err(ArchiveProblem::Link { member: name.into(), target: target.escape_debug().take(200).collect() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsafe_names_are_refused() {
        let name = |text: &str| safe_name(text.as_bytes(), text.ends_with('/')).ok();
        assert_eq!(name("top/bin/etcd").as_deref(), Some("top/bin/etcd"));
        assert_eq!(name("./top/").as_deref(), Some("top"));
        assert_eq!(name("./").as_deref(), Some(""));
        for bad in
            ["/etc/passwd", "../x", "top/../../x", "top//x", "top/./x", "a\nb", "", ".", "..", "./..", "//"]
        {
            assert_eq!(name(bad), None, "{bad:?}");
        }
        assert!(safe_name(b"top/\xff", false).is_err());
        assert!(safe_name(&[b'a'; 2000], false).is_err());
    }

    #[test]
    fn links_stay_in_the_top_folder() {
        for (name, target) in
            [("t/a/l", "../b/x"), ("t/l", "a"), ("t/l", "./a/b"), ("t/a/b/l", "../../x"), ("l", "a")]
        {
            assert_eq!(check_symlink(name, target), Ok(()), "{name} -> {target}");
        }
        for (name, target) in [
            ("t/l", "/etc"),
            ("t/l", ".."),
            ("t/l", "../x"),
            ("t/a/l", "../../x"),
            ("l", "../x"),
            ("t/a/l", "b/../../x"),
            ("t/a/l", "./../.././x"),
            ("t/l", ""),
        ] {
            assert!(check_symlink(name, target).is_err(), "{name} -> {target}");
        }
    }

    #[test]
    fn top_is_a_folder_that_contains_everything() {
        let listing = |names: &[(&str, Kind)]| {
            let mut builder = ListingBuilder::default();
            for (name, kind) in names {
                builder.add(name, kind.clone()).unwrap();
            }
            builder.finish().unwrap()
        };
        let file = Kind::File { bytes: 1 };
        let one = listing(&[("t", Kind::Folder), ("t", Kind::Folder), ("t/a", file.clone())]);
        assert_eq!(one.top.as_deref(), Some("t"));
        assert_eq!(one.members, BTreeMap::from([("a".to_owned(), file.clone())]));
        assert_eq!(listing(&[("t/a", file.clone()), ("u/a", file.clone())]).top, None);
        assert_eq!(listing(&[("etcd", file)]).top, None);
        assert_eq!(listing(&[]).top, None);
    }

    #[test]
    fn duplicate_members_and_members_below_links_are_refused() {
        let file = Kind::File { bytes: 1 };
        let mut twice = ListingBuilder::default();
        twice.add("t/a", file.clone()).unwrap();
        assert!(twice.add("t/a", file.clone()).is_err());
        let mut below = ListingBuilder::default();
        below.add("t/l/x", file).unwrap();
        below.add("t/l", Kind::Symlink { target: "a".into() }).unwrap();
        assert!(below.finish().is_err());
    }
}
