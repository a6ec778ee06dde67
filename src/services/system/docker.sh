# Prints why a Docker that is stopped or not yet installed would not work.
printf 'dockerd %s\n' "$(timeout 2 dockerd --version)"
if [ -s "/lib/modules/$(uname -r)/modules.dep" ] && modprobe -n xt_addrtype 2>&1 | grep -q 'not found'; then
	echo missing-module xt_addrtype
fi

# Where a client without docker.service comes from.
client=$(command -v docker) && ! systemctl cat docker.service >/dev/null 2>&1 || exit 0
case $client in */snap/bin/*) echo 'docker-from snap' && exit 0 ;; esac
if ! { dpkg -S "$client" || rpm -qf "$client"; } >/dev/null 2>&1; then
	unit=$(grep -o '[^/]*docker[^/]*\.service$' "/proc/$(cat /run/docker.pid)/cgroup" | head -n 1)
	echo "docker-from $client $unit"
fi 2>/dev/null
