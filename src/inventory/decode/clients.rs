//! `clients`: addresses that may connect to a service, in addition to the hosts that need to.

use crate::inventory::problem::ValueError;
use crate::inventory::read::{Reading, SectionReader, title};
use crate::inventory::scalar;
use crate::language::{choose, tr};
use crate::resource::Network;

/// Reads the key `clients` of a section.
pub(super) fn clients(reading: Reading<'_>, section: &SectionReader<'_>) -> Vec<Network> {
    networks(reading, section, "clients")
}

/// Reads a list of addresses and networks.
pub(super) fn networks(reading: Reading<'_>, section: &SectionReader<'_>, key: &'static str) -> Vec<Network> {
    let mut clients = Vec::new();
    for (index, text) in section.list(key).unwrap_or_default().iter().enumerate() {
        match network(text) {
            Ok(client) => clients.push(client),
            Err(error) => {
                let path = format!("{}/{index}", section.at(key));
                let message = tr!("{}: {}", "{}：{}", title(&path), error.message);
                reading.report.refuse(&path, ValueError { message, ..error });
            }
        }
    }
    clients
}

fn network(text: &str) -> Result<Network, ValueError> {
    let Some((base, _)) = text.split_once('/') else { return scalar::address(text).map(Network::from) };
    let network = Network::parse(text).ok_or_else(|| {
        ValueError::new(
            tr!("`{text}` is not a network", "`{text}` 不是网段"),
            choose(
                "specify an address and a prefix length, as in `10.99.16.0/24`",
                "请写地址和前缀长度，例如 `10.99.16.0/24`",
            ),
        )
    })?;
    if network.base().to_string() == base || network.is_single() {
        return Ok(network);
    }
    Err(ValueError::new(
        tr!("`{text}` is neither a single address nor a network", "`{text}` 既不是单个地址，也不是网段"),
        tr!(
            "use `{base}` for one machine, or `{network}` for the network",
            "单台机器请写 `{base}`，整个网段请写 `{network}`"
        ),
    ))
}
