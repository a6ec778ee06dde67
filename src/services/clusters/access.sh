# access FOLDER KUBECONFIG : writes the credentials of a cluster into a new folder that only root can read, for curl. Sets $access.
access() {
	access=$1
	mkdir -p "$access"
	printf '%s\n' "$2" >"$access/kubeconfig"
	for access_part in certificate-authority client-certificate client-key; do
		access_value "$access_part-data" | base64 -d >"$access/$access_part"
	done
	access_token=$(access_value token)
	{
		printf '%s\n' silent show-error globoff 'noproxy = "*"' "connect-timeout = $((2 * pace))"
		[ -z "$(access_value insecure-skip-tls-verify)" ] || echo insecure
		[ ! -s "$access/certificate-authority" ] || printf 'cacert = "%s"\n' "$access/certificate-authority"
		[ -z "$access_token" ] || printf 'header = "Authorization: Bearer %s"\n' "$access_token"
		[ ! -s "$access/client-key" ] || printf 'cert = "%s"\nkey = "%s"\n' "$access/client-certificate" "$access/client-key"
	} >"$access/curl"
	access_token=
}

# access_value KEY : prints a value of the kubeconfig, which has each value on a line of its own.
access_value() { sed -n "s/^ *$1: *//p" "$access/kubeconfig" | unquoted; }

# unquoted : removes the single quotes of YAML from each value.
unquoted() { sed "/^\([a-z-]*: \)\{0,1\}'.*'\$/{s/'//; s/'\$//; s/''/'/g;}"; }
