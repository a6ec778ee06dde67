# Waits 15 s for a table that is not QuestDB's own, and records if there is none. Arguments: data_dir, entry.
tries=$((150 * pace))
until [ -n "$(find "$data_dir/db" -mindepth 1 -maxdepth 1 -type d ! -name 'sys.*' ! -name 'telemetry*')" ]; do
	tries=$((tries - 1))
	if [ "$tries" = 0 ]; then
		record "$entry" yes
		break
	fi
	sleep 0.1
done
