# shellcheck shell=bash
# Asks etcd on this host for a key without a certificate, five times a second, and records each answer. A bare host has no curl.
body='{"key":"AA==","range_end":"AA==","limit":1}'
exec >>/tmp/etcd-answers 2>/dev/null
while sleep 0.2; do
	{
		printf 'POST /v3/kv/range HTTP/1.0\r\nContent-Length: %s\r\n\r\n%s' "${#body}" "$body" >&3
		read -r -t 1 -u 3 answer && echo "$(date +%T) $answer"
	} 3<>/dev/tcp/127.0.0.1/2379
done
