# measure FOLDER: sets $free and $reserve, which is 20 % of the disk, in KiB.
measure() {
	sizes=$(df -k --output=used,avail "$1")
	# shellcheck disable=SC2086  # two titles and two numbers
	set -- $sizes
	# shellcheck disable=SC2034  # an off-site copy may use the reserve
	free=$4 reserve=$((($3 + $4) / 5))
}

# need_room KIB FOLDER: fails unless this much is free.
need_room() {
	measure "$2"
	[ "$free" -ge "$1" ] || fail "not enough space in $2: $((($1 - free + 1023) / 1024)) MiB are missing"
}
