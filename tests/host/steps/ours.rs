//! The rule for what is ours. The lab `neighbours` adds several owners.

use super::in_every_shell;

const BACKUPS: &str = r#"record 'backup installation' 12e45678
backup() { mkdir "$STATE/backups/$1" && printf '%s\n' 'taken 1' "$2" >"$STATE/backups/$1/info" && : >"$STATE/backups/$1/etcd.db"; }
backup 1Z-own 'installation 12e45678'
backup 2Z-other 'installation 0badc0de'
backup 3Z-without-id ''
backup 4Z-imported 'installation 0badc0de' && note_created backup 4Z-imported
backup 5Z-with-note 'installation 12e45678'
cd "$STATE/backups"
mkdir new 6Z-mysql "$(work_directory .)" "$(printf 'x\nroot 1Z-own')"
touch copy-of-mysql.sql 5Z-with-note/note
delete_own backups "$STATE/backups"
rmdir x*
echo * 5Z*/* .k*"#;

#[test]
fn only_backups_of_this_installation_are_deleted() {
    for (directory, without_id) in
        [("mkdir state/backups", ""), ("mkdir disk && ln -s ../disk state/backups", "3Z-without-id ")]
    {
        in_every_shell(|scratch| {
            let left = scratch.run(&format!("{directory}\n{BACKUPS}")).unwrap();
            assert_eq!(
                left,
                format!(
                    "2Z-other {without_id}5Z-with-note 6Z-mysql copy-of-mysql.sql new 5Z-with-note/note .k*\n"
                )
            );
        });
    }
}

#[test]
fn data_needs_both_the_name_and_the_owner() {
    in_every_shell(|scratch| {
        let delete = |writer| {
            scratch
                .run(&format!("mkdir -p d/db d/log d/mysql; delete_own questdb d {writer}; echo d/*"))
                .unwrap()
        };

        assert_eq!(delete("questdb"), "d/db d/log d/mysql\n");
        assert_eq!(delete("$(id -un)"), "d/mysql\n");
    });
}
