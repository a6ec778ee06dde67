//! The cluster as its hosts have it, which differs from the inventory until `up` has applied an edit.

use std::borrow::Cow;

use super::placement::{Placement, Presence};
use crate::facts::{Facts, HostFacts};
use crate::inventory::{Inventory, Service};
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

    pub fn presence(&self, service: Service, host: &HostName) -> Presence {
        Placement::of(self.wanted, self.observed).presence(service, host)
    }

    /// The staying and the leaving hosts of a service.
    pub fn with(&self, service: Service) -> Vec<(&'a HostName, &'a HostFacts)> {
        let reached = self.wanted.hosts.keys().filter_map(|host| Some((host, self.observed.host(host)?)));
        reached.filter(|(_, observed)| service.is_installed(observed)).collect()
    }

    /// The hosts of a service: the wanted ones unless they are new, then the leaving ones on which it still `serves`. If the service is
    /// installed nowhere, these are all wanted hosts.
    ///
    /// A joining host is new unless the others `expect` it. If they do, it has lost the service.
    pub fn hosts(
        &self,
        service: Service,
        serves: impl Fn(&HostFacts) -> bool,
        expect: impl Fn(&HostName) -> bool,
    ) -> Vec<HostName> {
        let mut hosts = service.hosts(self.wanted).to_vec();
        let (staying, mut leaving): (Vec<_>, Vec<_>) =
            self.with(service).into_iter().partition(|(host, _)| hosts.contains(host));
        leaving.retain(|(_, observed)| serves(observed));

        if !staying.is_empty() || !leaving.is_empty() {
            hosts.retain(|host| self.presence(service, host) != Presence::Joining || expect(host));
            hosts.extend(leaving.into_iter().map(|(host, _)| host.clone()));
        }
        hosts
    }

    /// Whether a file of ours on a staying host satisfies `test`, or could not be read.
    pub fn any_file(&self, service: Service, path: &str, test: impl Fn(&str) -> bool) -> bool {
        let mut staying = service.hosts(self.wanted).iter().filter_map(|host| self.observed.host(host));
        staying.any(|observed| observed.has_written(path) && observed.own_text(path).is_none_or(&test))
    }
}

/// The value of `NAME=` in an environment file.
pub(crate) fn setting<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
}
