# shellcheck shell=bash
# Prints for each imported cluster whether Kuboard reaches it through an agent: `agent KEY` or `direct KEY`, the key in Base64. The values in
# etcd are credentials, so they stay in this shell. Bash; $answer lists the keys, $managed those of the inventory, $port is etcd's. $known and
# $direct match values in Base64.
[[ $answer == *'"key"'* ]] || return 0
(
	rest=${answer//[[:space:]]/}
	while [[ $rest == *'"key":"'* ]]; do
		rest=${rest#*'"key":"'}
		key=${rest%%'"'*}
		[[ " $managed " != *" $key "* ]] || continue
		ask 127.0.0.1 "$port" /v3/kv/range "{\"key\":\"$key\",\"serializable\":true}" || break
		if [[ $answer =~ $direct ]]; then echo "direct $key"; elif [[ $answer =~ $known ]]; then echo "agent $key"; fi
	done
) &
# Prints `decoded KEY` for each token in the range $tokens that matches $decoded. etcd writes a key before its value, and only keys start
# with /kind/.
(
	ask 127.0.0.1 "$port" /v3/kv/range "$tokens"
	set -f
	IFS='"'
	for word in $answer; do
		if [[ $word == L2tpbmQv* ]]; then key=$word; elif [[ $word =~ $decoded ]]; then echo "decoded $key"; fi
	done
) &
