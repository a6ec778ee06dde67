# Unpacks the database of an uploaded backup beside the present one. Arguments: sha256, name (of the backup), data_dir.
is_unchanged "$sha256"
clear_work questdb "$data_dir" aside-import
if ! tar -xOf "$STATE/stage/$sha256" "$name/questdb.tar.gz" |
	as_owner "$data_dir" 'umask 027 && mkdir aside-import && tar -xzf - -C aside-import --no-same-owner db'; then
	clear_work questdb "$data_dir" aside-import
	fail "the audit log cannot be unpacked in $data_dir"
fi
rm -f "$STATE/stage/$sha256"
sync_tree "$data_dir/aside-import"
