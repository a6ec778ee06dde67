//! The table of how the screens treat each code. A code without a row is shown once, and then only listed as known.

use Treatment::{AlwaysShown, Decisive, Doubt, Measurement, OfOtherCluster, OfRestore, Pressing, Standing};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Treatment {
    /// The warning has a deadline, or leaves the site open. Every screen shows it.
    Pressing,
    /// Every run shows it in full, because it is about a loss, or would block without `accept`.
    AlwaysShown,
    /// Its numbers differ between hosts and between runs. Every run shows it, once for all hosts.
    Measurement,
    /// It is about the set-up in general, so an emergency leaves it out.
    Standing,
    /// It says what a run replaces or loses. The question repeats these in the order of the table.
    Decisive,
    /// The question of an urgent restore repeats it too.
    OfRestore,
    /// The inventory may be an old copy. On a terminal, `up` asks even if it restarts nothing.
    Doubt,
    /// It is left out on a host that belongs to another cluster.
    OfOtherCluster,
}

const TABLE: &[(&str, &[Treatment])] = &[
    (super::BACKUP_RESTORE, &[Decisive, OfRestore, AlwaysShown]),
    (super::MOVING_PLAN, &[Decisive]),
    (super::DOWN_DELETES_DATA, &[Decisive]),
    (super::ETCD_DATA_LOST, &[Decisive, OfRestore, AlwaysShown]),
    (super::ETCD_EXCHANGED, &[Decisive, OfRestore]),
    (super::ETCD_ADOPTION, &[Decisive]),
    (super::TURNS_OFF, &[Decisive, Doubt, AlwaysShown]),
    (super::UNDOES_CHANGES, &[Decisive, Doubt, AlwaysShown]),
    (super::QUESTDB_RESTORE, &[Decisive, AlwaysShown]),
    (super::QUESTDB_DELETES, &[Decisive, AlwaysShown]),
    (super::QUESTDB_BEGINS_EMPTY, &[Decisive]),
    (super::QUESTDB_MOVES, &[Decisive]),
    (super::BACKUP_SECRETS, &[Decisive, OfRestore]),
    (super::SECRET_AGENT_KEY_ROTATION, &[Decisive]),
    (super::SECRET_ROTATION, &[Decisive]),
    (super::ETCD_NO_MARGIN, &[Decisive]),
    (super::DOWN_NO_BACKUP, &[Decisive]),
    (super::DOWN_FORWARDED_PORTS, &[Decisive]),
    (super::QUESTDB_UPGRADE, &[Decisive]),
    (super::KUBOARD_URL_CHANGED, &[Decisive]),
    (super::KUBERNETES_AGENTS, &[Decisive]),
    (super::HOST_UNKNOWN_CALLER, &[Decisive]),
    (super::KUBOARD_PUBLIC_PASSWORD, &[Pressing]),
    (super::KUBOARD_PUBLIC_AGENT_KEY, &[Pressing]),
    (super::EXAMPLE_RECIPIENT, &[Pressing]),
    (super::ETCD_EXPOSED, &[Pressing]),
    (super::ETCD_CERTIFICATE_EXPIRES, &[Pressing]),
    (super::KUBERNETES_CLIENT_CERTIFICATE, &[Pressing]),
    (super::KUBERNETES_TOKEN_REFUSED, &[Pressing]),
    (super::LIFTED_BLOCK, &[AlwaysShown]),
    (super::BACKUP_RESTORED_BEFORE, &[AlwaysShown]),
    (super::MOVING_DONE, &[AlwaysShown]),
    (super::MOVING_UNFINISHED, &[AlwaysShown]),
    (super::UNIT_FROZEN, &[AlwaysShown]),
    (super::HOST_LATE, &[AlwaysShown]),
    (super::FILE_EDITED, &[AlwaysShown]),
    (super::ETCD_SLOW_DISK, &[Measurement, Standing]),
    (super::HOST_SLOW, &[Measurement, Standing]),
    ("etcd.version-advised-against", &[Standing]),
    (super::ETCD_NO_TLS, &[Standing]),
    (super::FILE_FOREIGN, &[OfOtherCluster]),
    (super::PORT_TAKEN, &[OfOtherCluster]),
    (super::UNIT_FOREIGN, &[OfOtherCluster]),
    (super::ETCD_FOREIGN_DATA, &[OfOtherCluster]),
    (super::QUESTDB_FOREIGN_DATA, &[OfOtherCluster]),
    (super::KUBOARD_FOREIGN_AGENT_KEY, &[OfOtherCluster]),
    (super::VIP_BY_HAND, &[OfOtherCluster]),
];

impl Treatment {
    /// The codes with this treatment, in the order of the table.
    pub fn codes(self) -> impl Iterator<Item = &'static str> {
        TABLE.iter().filter(move |(_, treatments)| treatments.contains(&self)).map(|(code, _)| *code)
    }

    pub fn applies_to(self, code: &str) -> bool {
        self.codes().any(|listed| listed == code)
    }
}
