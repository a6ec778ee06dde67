# Prints the records of earlier runs, the oldest first. If the last run applied the inventory with the digest $inventory, prints
# `current` and only its record.
set -- "$STATE"/history/[0-9]*.json
for newest; do :; done
case $newest in
*-"$inventory".json)
	echo current
	set -- "$newest"
	;;
esac
cat "$@"
