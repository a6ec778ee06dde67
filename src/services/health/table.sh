# Exits 0 if Kuboard can use the audit table, else prints why not. Arguments: address port user database password (the secret's id)
# data_dir table owner.
exec 2>&1
[ -d "$data_dir/db/$table" ] ||
	fail "it is missing$(find "$data_dir/db" -mindepth 1 -maxdepth 1 -type d ! -name 'sys.*' ! -name 'telemetry*' -printf '\n%f' 2>/dev/null)"
[ -z "$(find "$data_dir/db/$table" -maxdepth 1 ! -type l \( ! -user "$owner" -o ! -perm -u+w \) -print -quit 2>/dev/null)" ] ||
	fail 'it is not writable'
# This opens the files of the newest partition, where Kuboard writes, and reads no record.
pgwire_login "$address" "$port" "$user" "$database" "select 1 from $table limit -1" 3 <"$STATE/secrets/$password" >/dev/null || exit 1
echo 'it works'
