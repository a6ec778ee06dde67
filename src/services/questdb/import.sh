# Puts an uploaded audit log into a data directory without a database. Arguments: sha256, data_dir.
is_unchanged "$sha256"
clear_work questdb "$data_dir" aside-import
as_owner "$data_dir" '
	umask 027
	[ ! -e db ] || exit 0
	mkdir aside-import
	tar -xf - -C aside-import --no-same-owner && mv aside-import/db . && rmdir aside-import' <"$STATE/stage/$sha256" ||
	fail "the audit log cannot be unpacked in $data_dir"
rm -f "$STATE/stage/$sha256"
