# Asks each apiserver for its version, with the credentials that Kuboard has, or else with those of the inventory. Arguments: clusters
# (lines of `CLUSTER KEY TOKEN_KEY URL...`, with its keys in etcd in Base64), members (ADDRESS:PORT of etcd), ca and client (the proxy's
# certificates, which exist if etcd needs them). Prints:
#   CLUSTER URL EXIT STATUS TEXT            the exit status of curl, the status of the answer, and the answer or the error
#   CLUSTER stored same|other CERTIFICATE   how Kuboard's copy compares with the inventory, and its client certificate in Base64
#   CLUSTER token STATUS                    the status of an answer to the token with which Kuboard opens the cluster
#   CLUSTER no-rights                       the user of the inventory cannot prepare the import
command -v curl >/dev/null 2>&1 || exit 0
# A probe that was killed may have left credentials.
find /run -maxdepth 1 -name 'kuboard-ha-look.*.access' -mmin +1 -exec rm -rf {} + 2>/dev/null

scheme=http tls=
[ ! -e "$client" ] || scheme=https tls="--cacert $ca --cert $client"

# stored_object KEY : writes Kuboard's object to a file. A member that does not answer delays no further cluster.
stored_object() {
	for member in $members; do
		# shellcheck disable=SC2086  # a list of words
		if answer=$(curl -sfg --noproxy '*' -m "$pace" $tls -d "{\"key\":\"$1\",\"serializable\":true}" "$scheme://$member/v3/kv/range"); then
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

# chosen_credentials : prints those in kubeconfigObj, which has only the user that was chosen at the import.
chosen_credentials() {
	for field in certificate-authority-data client-certificate-data client-key-data token; do
		stored_field "$field" | sed "s/^/$field: /" && echo
	done | grep -v ': $'
	! grep -q '"insecure-skip-tls-verify": *"\{0,1\}true' "$probes.access/object" || echo 'insecure-skip-tls-verify: true'
}

has_key() { printf '%s\n' "$stored_login" | grep -q '^client-key-data: '; }

# use_stored : sets $login and $urls to Kuboard's, or fails. A kubeconfig from the web page may have several users.
use_stored() {
	stored_login=$(chosen_credentials | credentials)
	has_key || stored_login=$(stored_field kubeconfig | credentials)
	stored_urls=$(stored_field kubeserver | tr , '\n' | sed 's|/*$||' | grep -x 'https://[]A-Za-z0-9.:[-]*' | paste -sd ' ')
	[ -n "$stored_urls" ] && has_key && [ -z "$(printf '%s\n' "$stored_login" | cut -d : -f 1 | uniq -d)" ] || return 1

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

# use_token KEY : writes the options of curl for Kuboard's token, if that is a JWT in Base64. Kuboard calls the apiservers with it.
use_token() {
	stored_object "$1" || return 0
	token=$(stored_field token | base64 -d 2>/dev/null | grep -x 'eyJ[A-Za-z0-9._-]*') || return 0
	grep -v -e '^header' -e '^cert ' -e '^key ' "$access/curl" >"$access/token"
	printf 'header = "Authorization: Bearer %s"\n' "$token" >>"$access/token"
}

ask_with_token() {
	[ ! -f "$access/token" ] || echo "$name token $(curl -K "$access/token" -m $((3 * pace)) -o /dev/null -w '%{http_code}' "$1/version" 2>/dev/null)"
}

ask_for_rights() {
	right='{"group":"rbac.authorization.k8s.io","resource":"clusterrolebindings","verb":"create"}'
	curl -K "$access/curl" -m "$pace" -H 'Content-Type: application/json' -d "{\"spec\":{\"resourceAttributes\":$right}}" \
		"$1/apis/authorization.k8s.io/v1/selfsubjectaccessreviews" 2>/dev/null | grep -q '"allowed": *false' && echo "$name no-rights"
}

mkdir -p "$probes.access"
printf '%s\n' "$clusters" | while read -r name key token_key urls; do
	login=$(supplied "kubeconfig.$name" 2>/dev/null | credentials)
	is_imported=false
	if stored_object "$key" && [ -s "$probes.access/object" ]; then
		is_imported=true
		use_stored || :
	fi
	[ -n "$login" ] || continue

	access "$probes.access/cluster.$name" "$login"
	! "$is_imported" || use_token "$token_key"
	set -f
	for url in $urls; do
		ask_apiserver "$url" &
		ask_with_token "$url" &
	done
	wait
done
rm -rf "$probes.access"
