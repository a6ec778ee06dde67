//! The cluster as its hosts have it, which differs from the inventory until `up` has applied an edit.

use std::borrow::Cow;

use crate::facts::{Facts, HostFacts};
use crate::inventory::Inventory;
use crate::resource::HostName;

/// An inventory with the installed hosts and settings, and the facts that belong to it. Each service corrects its own part.
pub(crate) struct Installed<'a> {
    /// The inventory of the user, with which the hosts were observed.
    pub wanted: &'a Inventory,
    pub observed: &'a Facts,
    pub inventory: Inventory,
    pub facts: Cow<'a, Facts>,
}

impl<'a> Installed<'a> {
    pub fn new(wanted: &'a Inventory, observed: &'a Facts) -> Self {
        Self { wanted, observed, inventory: wanted.clone(), facts: Cow::Borrowed(observed) }
    }

    /// Changes the facts of a host, if it was observed.
    pub fn correct(&mut self, host: &HostName, change: impl FnOnce(&mut HostFacts)) {
        if let Some(observed) = self.facts.to_mut().host_mut(host) {
            change(observed);
        }
    }

    /// The observed hosts on which kuboard-ha has written this file.
    pub fn with_file(
        &self,
        path: &'a str,
    ) -> impl Iterator<Item = (&'a HostName, &'a HostFacts)> + Clone + use<'a> {
        let facts = self.observed;
        let reached = self.wanted.hosts.keys().filter_map(move |host| Some((host, facts.host(host)?)));
        reached.filter(move |(_, observed)| observed.has_written(path))
    }

    /// The hosts of a service: the `wanted` ones unless they are new, then the former ones on which it still `serves`. If the service is
    /// installed nowhere, these are all wanted hosts.
    ///
    /// A host without the file at `path` is new unless the others `expect` it. If they do, it has lost the service.
    pub fn hosts(
        &self,
        wanted: &[HostName],
        path: &'a str,
        serves: impl Fn(&HostFacts) -> bool,
        expect: impl Fn(&HostName) -> bool,
    ) -> Vec<HostName> {
        let (kept, mut former): (Vec<_>, Vec<_>) =
            self.with_file(path).partition(|(host, _)| wanted.contains(host));
        former.retain(|(_, observed)| serves(observed));
        if kept.is_empty() && former.is_empty() {
            return wanted.to_vec();
        }

        let mut hosts = wanted.to_vec();
        hosts.retain(|host| !self.lacks(host, path) || expect(host));
        hosts.extend(former.into_iter().map(|(host, _)| host.clone()));
        hosts
    }

    /// Whether it is known that kuboard-ha has not written this file on a host.
    pub fn lacks(&self, host: &HostName, path: &str) -> bool {
        self.observed.host(host).is_some_and(|observed| !observed.is_partial() && !observed.has_written(path))
    }

    /// Whether the file of a wanted host satisfies `test`, or could not be read. The files of former hosts are not observed.
    pub fn any_file(&self, wanted: &[HostName], path: &'a str, test: impl Fn(&str) -> bool) -> bool {
        let mut kept = self.with_file(path).filter(|(host, _)| wanted.contains(host));
        kept.any(|(_, observed)| observed.own_text(path).is_none_or(&test))
    }
}

/// The value of `NAME=` in an environment file.
pub(crate) fn setting<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
}
