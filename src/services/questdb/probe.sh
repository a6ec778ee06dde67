# Observes QuestDB, quick checks first. Arguments: address port user database password (the secret's id) data_dir.
# find does not follow links, because QuestDB's user can create them. Each table is a directory; sys.* and telemetry* are QuestDB's own.
echo 'data none'
(cd -- "$data_dir" && find . -ignore_readdir_race -maxdepth 2 \
	-path ./db -type d ! -empty -printf 'data %u:%g\n' \
	-o -path './db/*' -type d ! -name 'sys.*' ! -name 'telemetry*' -printf 'tables yes\n' \
	-o \( -path ./db/_tab_index.d -o -path ./db/_upgrade.d \) -size 0 -printf 'unreadable yes\n') 2>/dev/null
# The format of the tables, and since QuestDB 7 a second number for the whole database.
printf 'format '
[ ! -d "$data_dir" ] || as_owner "$data_dir" 'exec od -An -tu4 -N8 db/_upgrade.d' 2>/dev/null
echo

# Reading the version from Java's release file is 30 times faster than running Java.
if [ -x /usr/bin/java ]; then
	java=$(readlink -f /usr/bin/java)
	java=${java%/bin/java}
	for file in "$java/release" "${java%/jre}/release"; do
		[ -f "$file" ] || continue
		while IFS='"' read -r key value _ || [ -n "$key" ]; do
			if [ "$key" = JAVA_VERSION= ]; then printf 'java %s\n' "$value" && break; fi
		done <"$file"
		break
	done
fi

if [ ! -f "$STATE/secrets/$password" ]; then
	echo 'login no'
else
	pgwire_login "$address" "$port" "$user" "$database" <"$STATE/secrets/$password" 2>/dev/null
	case $? in 0) echo 'login yes' ;; 124 | 137 | 143) ;; *) echo 'login no' ;; esac
fi
