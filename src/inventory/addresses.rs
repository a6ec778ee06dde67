//! All addresses that an inventory names. A network on a host must not hide one of them.

use std::net::IpAddr;

use super::model::{EnvValue, Inventory};
use crate::language::choose;
use crate::resource::Network;

impl Inventory {
    /// Each address or network, after the host or the key that names it. Names in DNS are not resolved.
    pub(crate) fn named_addresses(&self) -> Vec<(&str, Network)> {
        let mut all: Vec<(&str, Network)> =
            self.hosts.iter().map(|(name, host)| (name.as_str(), host.address.into())).collect();
        if let Some(balancer) = &self.load_balancer {
            all.push(("load_balancer.address", balancer.address.into()));
            all.extend(
                balancer
                    .forward
                    .values()
                    .flatten()
                    .map(|machine| ("load_balancer.forward", machine.address.into())),
            );
        }
        all.extend(
            self.external_etcd
                .iter()
                .flat_map(|etcd| &etcd.endpoints)
                .map(|member| ("etcd.external", member.ip().into())),
        );
        all.extend(
            self.monitoring
                .iter()
                .flat_map(|monitoring| &monitoring.from)
                .map(|from| ("monitoring.from", *from)),
        );
        all.extend(self.etcd.clients.iter().map(|client| ("etcd.clients", *client)));
        all.extend(
            self.questdb
                .iter()
                .flat_map(|questdb| &questdb.clients)
                .map(|client| ("questdb.clients", *client)),
        );

        for (key, text) in self.texts_with_addresses() {
            let words = text.split(|c: char| !c.is_ascii_digit() && c != '.');
            all.extend(words.filter_map(|word| Some((key, word.parse::<IpAddr>().ok()?.into()))));
        }
        all
    }

    fn texts_with_addresses(&self) -> Vec<(&str, &String)> {
        let mut all = vec![("kuboard.url", &self.kuboard.url), ("kuboard.image", &self.kuboard.image)];
        for host in self.hosts.values() {
            all.extend([("ssh.host", &host.ssh.host), ("agent_address", &host.agent_address)]);
            all.extend(host.ssh.proxy_jump.iter().map(|jump| ("ssh.proxy_jump", jump)));
        }
        all.extend(
            self.clusters
                .values()
                .flat_map(|cluster| &cluster.apiservers)
                .map(|url| (choose("an apiserver", "某个 apiserver"), url)),
        );
        all.extend(
            self.etcd.download.iter().flat_map(|download| &download.url).map(|url| ("etcd.download", url)),
        );
        all.extend(
            self.questdb
                .iter()
                .filter_map(|questdb| questdb.download.as_ref()?.url.as_ref())
                .map(|url| ("questdb.download", url)),
        );

        // NO_PROXY often lists Docker's own network.
        for (name, value) in
            self.kuboard.env.iter().filter(|(name, _)| !name.eq_ignore_ascii_case("NO_PROXY"))
        {
            if let EnvValue::Text(text) = value {
                all.push((name, text));
            }
        }
        all
    }
}
