# shellcheck shell=bash
# Asks each of these ADDRESS/PORT in turn for a key or for the members, without a certificate, and records each answer. A bare host has no curl.
export body='{"key":"AA==","range_end":"AA==","limit":1}'
# shellcheck disable=SC2016  # the inner shell expands it
ask='exec 3<>"/dev/tcp/$1" || exit
case $1 in
*/2380) printf "GET /members HTTP/1.0\r\n\r\n" ;;
*) printf "POST /v3/kv/range HTTP/1.0\r\nContent-Length: %s\r\n\r\n%s" "${#body}" "$body" ;;
esac >&3
read -r -u 3 answer || exit
# Before etcd is installed, `check` and `up` test its ports with a listener that echoes.
case $answer in "GET "* | "POST "*) ;; *) echo "$(date +%T) $1 $answer" ;; esac'
exec >>/tmp/etcd-answers 2>/dev/null
while :; do
	for socket; do
		timeout 0.5 bash -c "$ask" - "$socket"
		sleep 0.1
	done
done
