//! The lab's inventory file, which scenarios edit as a user would.

use std::path::{Path, PathBuf};

const TLS: &str = "\n  tls: all\n";
const NO_TLS: &str = "\n  tls: none\n";

/// Most tests connect to etcd and QuestDB from this machine. With `etcd.clients`, the default would be `peers`, so this asks for the mode
/// that users get without it.
pub fn with_this_machine(inventory: &str, network: &str) -> String {
    let clients = format!("\n  clients: [{network}.1]\n  version: ");
    let members = inventory.split_once("\netcd:\n").and_then(|(_, etcd)| etcd.lines().next()).unwrap();
    let members = format!("\netcd:\n{members}");
    inventory.replace("\n  version: ", &clients).replace(&format!("{members}\n"), &format!("{members}{TLS}"))
}

/// Undoes [`with_this_machine`], for a test whose subject is the default.
pub fn only_required_keys(inventory: &str) -> String {
    let lines = inventory.split_inclusive('\n').filter(|line| !line.starts_with("  clients: "));
    default_tls(&lines.collect::<String>())
}

/// Earlier releases then build a cluster without TLS. The oldest ones do not know the key.
pub fn default_tls(inventory: &str) -> String {
    inventory.replace(TLS, "\n").replace(NO_TLS, "\n")
}

/// For a test whose subject is a cluster without TLS.
pub fn without_tls(inventory: &str) -> String {
    assert!(inventory.contains(TLS), "{inventory}");
    inventory.replace(TLS, NO_TLS)
}

/// An inventory on disk.
pub struct InventoryFile {
    path: PathBuf,
}

impl InventoryFile {
    pub fn create(path: PathBuf, text: &str) -> Self {
        std::fs::write(&path, text).unwrap();
        Self { path }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn text(&self) -> String {
        std::fs::read_to_string(&self.path).unwrap()
    }

    /// Merges values into the inventory. `null` removes a key.
    pub fn change(&self, change: &serde_json::Value) {
        self.write(&format!("{:#}", world::changed_tree(self.path(), change)));
    }

    pub fn write(&self, text: &str) {
        std::fs::write(&self.path, text).unwrap();
    }

    /// Replaces text that must occur exactly once.
    pub fn edit(&self, from: &str, to: &str) {
        let text = self.text();
        assert_eq!(text.matches(from).count(), 1, "`{from}` must occur once in the inventory:\n{text}");
        self.write(&text.replace(from, to));
    }

    pub fn has_tls(&self) -> bool {
        self.text().contains(TLS)
    }

    pub fn turn_tls_on(&self) {
        self.write(&default_tls(&self.text()));
        self.edit("\netcd:\n", &format!("\netcd:{TLS}"));
    }

    pub fn turn_tls_off(&self) {
        self.edit(TLS, NO_TLS);
    }

    /// The newest release of etcd 3.5 that the lab has, and its digest.
    pub fn newest_etcd(&self) -> (String, String) {
        self.release("# for a rolling upgrade, ")
    }

    /// The lab's release of etcd 3.6, and its digest.
    pub fn etcd_3_6(&self) -> (String, String) {
        self.release("# for an upgrade to 3.6, ")
    }

    /// The version and the digest in a comment of the lab's inventory.
    fn release(&self, comment: &str) -> (String, String) {
        let text = self.text();
        let line = text.lines().find_map(|line| line.trim().strip_prefix(comment)).unwrap();
        let (version, digest) = line.split_once(": ").unwrap();
        (version.to_owned(), digest.to_owned())
    }

    /// Changes the inventory to the newest release of etcd 3.5 that the lab has.
    pub fn upgrade_etcd(&self) {
        let (version, digest) = self.newest_etcd();
        self.set_etcd(&version, &digest);
    }

    /// Changes the inventory to the lab's release of etcd 3.6, and returns its version.
    pub fn use_etcd_3_6(&self) -> String {
        let (version, digest) = self.etcd_3_6();
        self.set_etcd(&version, &digest);
        self.edit("  # upgrade_via: ", "  upgrade_via: ");
        version
    }

    pub fn set_etcd(&self, version: &str, digest: &str) {
        let text = self.text();
        let etcd = text.split_once("\netcd:\n").unwrap().1;
        let field = |name: &str| etcd.lines().find(|line| line.trim().starts_with(name)).unwrap();
        let (arch, _) = field("sha256: ").rsplit_once(": ").unwrap();
        self.edit(field("version: "), &format!("  version: {version}"));
        self.edit(field("sha256: "), &format!("{arch}: {digest} }}"));
    }
}
