# Records the number of rows in Kuboard's tables, as a backup counts them. Arguments: as in probe.sh, entry (of the manifest), id,
# request (the id of this run's request), listed (the rows of the backup).
ask() { pgwire_login "$address" "$port" "$user" "$database" "$1" 300 <"$STATE/secrets/$password"; }

ask 'select name from tables()' >"$WORK/tables" || fail "QuestDB cannot list the restored tables in $data_dir"
sum=0
while read -r table; do
	case $table in '' | sys.* | telemetry*) continue ;; esac
	rows=$(ask "select count() from \"$table\"") || fail "QuestDB cannot read the restored table $table"
	sum=$((sum + rows))
done <"$WORK/tables"
[ "$sum" -ge "$listed" ] || fail "QuestDB finds only $sum records, but the backup lists $listed"
record "$entry" "$id $sum $request"
