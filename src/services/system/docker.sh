# Prints why a Docker that is stopped or not yet installed would not work.
printf 'dockerd %s\n' "$(timeout 2 dockerd --version)"
if [ -s "/lib/modules/$(uname -r)/modules.dep" ] && modprobe -n xt_addrtype 2>&1 | grep -q 'not found'; then
	echo missing-module xt_addrtype
fi
