# Fails if the member on this host refuses a TLS handshake, and prints the errors of curl and etcd. Argument: url.
own=$STATE/secrets/etcd-certificate
code=0
error=$(curl -q -g -sS -o /dev/null --http1.1 --noproxy '*' -m "$((2 * pace))" --cacert "$own" --cert "$own" "$url/version" 2>&1) || code=$?
# With TLS 1.3, the server's alert arrives after the handshake, so curl fails to send or to receive.
case $code in 35 | 51 | 55 | 56 | 60) ;; *) exit 0 ;; esac

echo "url $url"
# etcd also logs each test of its port, which sends no handshake.
timeout 2 journalctl -u etcd.service --since=-10s -r -n 100 -o cat -q 2>/dev/null | grep -F 'rejected connection' |
	grep -vE 'EOF"|reset by peer|first record' | head -n 1
printf '%s\n' "${error%%"$newline"*}"
exit 1
