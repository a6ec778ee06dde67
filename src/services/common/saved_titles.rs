//! The step titles in saved plans. A plan is compared by the text of its titles, so they keep the wording that was first released.

/// Each reworded title, followed by its form in saved plans. `{}` stands for a value.
const REWORDED: &[(&str, &str)] = &[
    ("block other containers from reaching etcd and QuestDB", "keep other containers from etcd and QuestDB"),
    ("check that etcd contains {} users and {} clusters", "find {} users and {} clusters in etcd"),
    ("create the etcd CA", "create the CA of etcd"),
    ("create the replica's Docker network", "create the Docker network of the replica"),
    ("delete audit records older than {} days", "delete audit records after {} days"),
    (
        "delete links and empty directories, and restore the packages' original files",
        "delete links and empty directories, and restore the files of packages",
    ),
    ("keep Docker from blocking forwarded packets", "keep forwarding on beside Docker"),
    ("record QuestDB's data directory", "record the data directory of QuestDB"),
    ("record that etcd's data is still owned by root", "record that its data still belongs to root"),
    ("record the cluster ID", "record the id of the cluster"),
    ("record the etcd cluster ID", "record the id of the etcd cluster"),
    ("record the initial etcd members", "record the members of the first etcd start"),
    ("record this installation's ID", "record the id of this installation"),
    ("record which disk holds the etcd data", "record the disk of the etcd data"),
    ("record who stopped the cluster", "record who stops the cluster"),
    ("reload systemd's unit files", "reload the unit files of systemd"),
    ("remove the rclone configuration", "remove the configuration of rclone"),
    ("replace Kuboard's objects with those from {}", "replace the objects of Kuboard with those of {}"),
    ("replace the audit log with the backup", "give QuestDB the records of the backup"),
    ("restart etcd if its announcement to the cluster was lost", "restart etcd if its announcement got lost"),
    ("resume {}", "let {} continue"),
    ("retry the failed backup", "try the failed backup again"),
    ("save the current data as a backup", "save the present data as a backup"),
    (
        "set aside the data in {} (moved to its subdirectory aside-…, not deleted)",
        "set aside the data in {} (moved to aside-RUN in it, not deleted)",
    ),
    (
        "stop backing up the audit log (existing backups are kept)",
        "end the backups of the audit log (the existing ones are kept)",
    ),
    ("stop draining {}", "end the drain of {}"),
    (
        "stop the manually installed QuestDB, and copy its data from {} to {}",
        "stop the QuestDB of the user, and copy its data from {} to {}",
    ),
    ("switch to the data from the backup", "put the unpacked backup in place"),
    ("take and verify a backup", "take a backup and prove it"),
    (
        "take over {}, and keep the original as {}.before-kuboard-ha",
        "take over {}, and keep it as {}.before-kuboard-ha",
    ),
    ("terminate the etcd process", "end the process of etcd"),
    (
        "test connections from the replica's new network",
        "test the connections from the new network of the replica",
    ),
    ("unpack the backup next to the current data", "unpack the backup beside the present data"),
];

/// The form that an English title has in saved plans.
pub(crate) fn saved_title(title: &str) -> String {
    let saved = REWORDED.iter().find_map(|(shown, saved)| reword(title, shown, saved));
    saved.unwrap_or_else(|| title.to_owned())
}

/// Puts the values of `title` into the pattern `to`, if the title matches the pattern `from`.
fn reword(title: &str, from: &str, to: &str) -> Option<String> {
    let mut parts = from.split("{}").zip(to.split("{}"));
    let (start, new_start) = parts.next()?;
    let mut rest = title.strip_prefix(start)?;

    let mut result = new_start.to_owned();
    for (part, new_part) in parts {
        let (value, after) = if part.is_empty() { (rest, "") } else { rest.split_once(part)? };
        result.extend([value, new_part]);
        rest = after;
    }
    rest.is_empty().then_some(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reworded_titles_keep_their_values() {
        assert_eq!(saved_title("take and verify a backup"), "take a backup and prove it");
        assert_eq!(saved_title("resume etcd"), "let etcd continue");
        assert_eq!(
            saved_title("check that etcd contains 3 users and 12 clusters"),
            "find 3 users and 12 clusters in etcd"
        );
        for (shown, saved) in REWORDED {
            assert_eq!(shown.matches("{}").count(), saved.matches("{}").count(), "{shown}");
            assert_eq!(saved_title(&shown.replace("{}", "/a b")), saved.replace("{}", "/a b"));
        }
    }

    #[test]
    fn other_titles_stay() {
        for title in ["write /etc/etcd.env", "take and verify a backup twice", "stop etcd.service"] {
            assert_eq!(saved_title(title), title);
        }
    }
}
