# Asks each apiserver for its version. Arguments: clusters (lines of `CLUSTER URL...`). Prints `CLUSTER URL EXIT STATUS TEXT`: the exit
# status of curl, the status of the answer, and the answer or the error.
command -v curl >/dev/null 2>&1 || exit 0
# A probe that was killed may have left credentials.
find /run -maxdepth 1 -name 'kuboard-ha-look.*.access' -mmin +1 -exec rm -rf {} + 2>/dev/null
ask_apiserver() {
	code=0
	text=$(curl -K "$access/curl" -m $((3 * pace)) -w ' %{http_code}' "$2/version" 2>&1) || code=$?
	[ "$code" != 28 ] || note_late
	text=$(printf '%s' "$text" | tr '\n' ' ')
	printf '%s %s %s %s %.2000s\n' "$1" "$2" "$code" "${text##* }" "${text% *}"
}
printf '%s\n' "$clusters" | while read -r name urls; do
	access "$name" "$probes.access/$name"
	for url in $urls; do ask_apiserver "$name" "$url" & done
	wait
done
rm -rf "$probes.access"
