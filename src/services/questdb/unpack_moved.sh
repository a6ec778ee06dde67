# Unpacks the database of another host beside the present one. Arguments: sha256 (the name of the upload), data_dir.
clear_work questdb "$data_dir" aside-import
if ! as_owner "$data_dir" 'umask 027 && mkdir aside-import && tar -xf - -C aside-import --no-same-owner db' <"$STATE/stage/$sha256"; then
	clear_work questdb "$data_dir" aside-import
	rm -f "$STATE/stage/$sha256"
	fail "the audit log cannot be unpacked in $data_dir"
fi
sync_tree "$data_dir/aside-import"
