# Asks all members of an external etcd at once, so that a silent one delays nothing else. Arguments: members, options (of curl), request.
# shellcheck disable=SC2086  # lists of words
for member in $members; do
	{ answer=$(timeout 2 curl -sfg --noproxy '*' $options --data-binary "$request" "$member/v3/kv/range" 2>/dev/null) && echo "$answer"; } &
done
wait
