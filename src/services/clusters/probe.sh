# Asks each apiserver for its version, with the credentials that Kuboard has, or else with those of the inventory. Arguments: clusters
# (lines of `CLUSTER KEY URL...`, with its key in etcd in Base64), members (URLs of etcd), tls (options of curl for them). Prints:
#   CLUSTER URL EXIT STATUS TEXT            the exit status of curl, the status of the answer, and the answer or the error
#   CLUSTER stored same|other CERTIFICATE   how Kuboard's copy compares with the inventory, and its client certificate in Base64
#   CLUSTER no-rights                       the user of the inventory cannot prepare the import
command -v curl >/dev/null 2>&1 || exit 0
# A probe that was killed may have left credentials.
find /run -maxdepth 1 -name 'kuboard-ha-look.*.access' -mmin +1 -exec rm -rf {} + 2>/dev/null

# stored_cluster KEY : writes Kuboard's object to a file. A member that does not answer delays no further cluster.
stored_cluster() {
	for member in $members; do
		# shellcheck disable=SC2086  # a list of words
		if answer=$(curl -sfg --noproxy '*' -m "$pace" $tls -d "{\"key\":\"$1\",\"serializable\":true}" "$member/v3/kv/range"); then
			printf '%s' "$answer" | sed -n 's/.*"value": *"\([^"]*\)".*/\1/p' | base64 -d >"$probes.access/object"
			return
		fi
		members=${members#*"$member"}
	done
	return 1
}

# stored_field NAME : prints a string of that object.
stored_field() { sed -n "s/.*\"$1\": *\"\\([^\"]*\\)\".*/\\1/p" "$probes.access/object" | sed 's/\\r//g; s/\\n/\n/g'; }

# credentials : keeps the lines of a kubeconfig that decide about a login.
credentials() {
	sed -n 's/^ *//; /^\(certificate-authority-data\|client-certificate-data\|client-key-data\|insecure-skip-tls-verify\|token\): [!-~]*$/p' |
		grep -v '["\\]' | unquoted | sort
}

# use_stored : sets $login and $urls to Kuboard's. A kubeconfig from the web page may have several users, and then neither is known.
use_stored() {
	stored_login=$(stored_field kubeconfig | credentials)
	stored_urls=$(stored_field kubeserver | tr , '\n' | grep -x 'https://[]A-Za-z0-9.:[-]*' | paste -sd ' ')
	[ -n "$stored_urls" ] && [ "$(printf '%s\n' "$stored_login" | grep -c '^client-key-data: ')" = 1 ] || return 1
	[ -z "$(printf '%s\n' "$stored_login" | cut -d : -f 1 | uniq -d)" ] || return 1

	likeness=other
	[ "$stored_login $stored_urls" != "$login $urls" ] || likeness=same
	login=$stored_login urls=$stored_urls
	echo "$name stored $likeness $(printf '%s\n' "$login" | sed -n 's/^client-certificate-data: //p')"
}

ask_apiserver() {
	code=0
	text=$(curl -K "$access/curl" -m $((3 * pace)) -w ' %{http_code}' "$1/version" 2>&1) || code=$?
	[ "$code" != 28 ] || note_late
	text=$(printf '%s' "$text" | tr '\n' ' ')
	printf '%s %s %s %s %.2000s\n' "$name" "$1" "$code" "${text##* }" "${text% *}"
	[ "$code" != 0 ] || "$is_imported" || ask_for_rights "$1"
}

ask_for_rights() {
	right='{"group":"rbac.authorization.k8s.io","resource":"clusterrolebindings","verb":"create"}'
	curl -K "$access/curl" -m "$pace" -H 'Content-Type: application/json' -d "{\"spec\":{\"resourceAttributes\":$right}}" \
		"$1/apis/authorization.k8s.io/v1/selfsubjectaccessreviews" 2>/dev/null | grep -q '"allowed": *false' && echo "$name no-rights"
}

mkdir -p "$probes.access"
printf '%s\n' "$clusters" | while read -r name key urls; do
	login=$(supplied "kubeconfig.$name" 2>/dev/null | credentials)
	is_imported=false
	if stored_cluster "$key" && [ -s "$probes.access/object" ]; then
		is_imported=true
		use_stored || :
	fi
	[ -n "$login" ] || continue

	access "$probes.access/cluster.$name" "$login"
	set -f
	for url in $urls; do ask_apiserver "$url" & done
	wait
done
rm -rf "$probes.access"
