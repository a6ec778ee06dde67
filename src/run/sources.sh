# Tests one source of this host, and changes nothing. Prints `answer` and the engine's response for $image, or `failed` or `unsure` and
# the reason. Prints nothing if the source answers or cannot be tested.
set +e
socket=/run/docker.sock

# The engine asks the registry itself, so its proxy, mirrors and certificates apply.
ask_engine() {
	if command -v curl >/dev/null 2>&1; then
		curl -s -g -i -0 -m 45 --noproxy '*' --unix-socket "$socket" "http://docker/distribution/$image/json"
	else
		# AF_UNIX and SOCK_STREAM are 1.
		# shellcheck disable=SC2016  # Perl fills in its own variables
		perl -e 'alarm 45; socket(ENGINE, 1, 1, 0) && connect(ENGINE, pack "S Z*", 1, $ARGV[0]) or exit 1;
			syswrite ENGINE, "GET /distribution/$ARGV[1]/json HTTP/1.0\r\nHost: docker\r\n\r\n"; print <ENGINE>' "$socket" "$image"
	fi
}

# Prints why $server accepts no connection on $port.
connect() {
	command -v bash >/dev/null 2>&1 || return 0
	# shellcheck disable=SC2016  # the inner shell expands them
	said=$(timeout 10 bash -c 'exec 3<>"/dev/tcp/$0/$1"' "$server" "$port" 2>&1) && return 0
	said=${said%%
*}
	printf '%s:%s: %s\n' "$server" "$port" "$(printf '%s' "${said:-no answer within 10 s}" | sed 's/.*: //')"
	return 1
}

# Prints why the file at $url cannot be downloaded. The address may contain a token, so it is not in an argument.
request() {
	said=$(printf 'url = "%s"\n' "$(printf '%s' "$url" | sed 's/[\\"]/\\&/g')" |
		curl -K - -fsSL --proto =http,https --connect-timeout 10 -m "$wait" -r 0-0 -o /dev/null -w ' status=%{http_code}' 2>&1)
	# A server that ignores the range sends the whole file, which may take too long.
	case $said in *' status=20'[06]*) return 0 ;; esac
	printf '%s\n' "$said" | sed -n 's/.*\(curl: \)/\1/p' | head -n 1
	return 1
}

twice() { "$1" >/dev/null || "$1"; }

if [ -z "$image" ]; then
	if command -v curl >/dev/null 2>&1; then
		why=$(twice request) || { [ -n "$second" ] && url=$second && twice request >/dev/null; } || printf 'failed %s\n' "$why"
	elif [ -z "${https_proxy:-}${HTTPS_PROXY:-}${http_proxy:-}${all_proxy:-}${ALL_PROXY:-}" ]; then
		why=$(twice connect) || printf 'failed %s\n' "$why"
	fi
elif [ -n "$engine" ] && response=$(ask_engine 2>/dev/null) && [ -n "$response" ]; then
	if why=$(without_tls "${image%%/*}" "$response") && [ -n "$why" ]; then echo "failed $why"; else printf 'answer %s\n' "$response"; fi
elif ! why=$(twice connect); then
	# Docker's own settings may name a proxy or a mirror.
	verdict=failed
	! grep -qsiE 'proxy|proxies|registry-mirror|insecure-registr' /etc/docker/daemon.json /etc/systemd/system/docker.service.d/* \
		/etc/systemd/system/docker.service /etc/default/docker /etc/sysconfig/docker || verdict=unsure
	plain=$(without_tls "${image%%/*}" "$why")
	printf '%s %s\n' "$verdict" "${plain:-$why}"
fi
true
