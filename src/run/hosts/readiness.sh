# Prints the id of this boot, and on a second line why the host is not ready.
echo "$boot"
[ -d /run/systemd/system ] || exit 0

# systemd does not answer early in a boot and late in a shutdown.
jobs=$(systemctl list-jobs --no-legend 2>/dev/null) || jobs=shutdown.target
# The last stage of cloud-init comes after all other units. Our etcd may hold it up until `up` repairs the quorum.
phase=
[ ! -s "$STATE/manifest" ] || phase=running

if [ -e /run/nologin ] || echo "$jobs" | grep -q 'shutdown\.target'; then
	echo boot
elif echo "$jobs" | grep -Eq " cloud-(init[a-z-]*|config|final)\\.service +start +$phase"; then
	echo cloud-init
elif holder=$(package_locker); then
	echo "packages $holder"
fi
