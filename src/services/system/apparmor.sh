# For a host without apparmor_parser: prints whether its Docker needs that program. Prints nothing if AppArmor is off.
grep -q '^Y' /sys/module/apparmor/parameters/enabled || exit 0
if is_active docker.service && timeout "$stall" docker info --format '{{.SecurityOptions}}' | grep -q name=apparmor; then
	echo apparmor needed
else
	echo apparmor unused
fi
