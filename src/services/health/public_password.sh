# Prints `public` if etcd's answer has one of these texts. Arguments: request, forms; port, or external (arguments of curl). On a member,
# it continues an HTTP request, whose bash has `ask`.
if [ -n "$external" ]; then
	# shellcheck disable=SC2086  # words
	answer=$(timeout 2 curl -sfg --noproxy '*' --data-binary "$request" $external)
else
	ask 127.0.0.1 "$port" /v3/kv/range "$request"
fi

for form in $forms; do
	case $answer in *"$form"*) echo public ;; esac
done
