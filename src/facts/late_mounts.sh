# Prints the mount points that do not answer within 2 s. A process that waits for a disk may be impossible to kill, so nothing waits for it.
pending=$(mktemp -d /run/kuboard-ha-look.XXXXXX) || exit
trap 'rm -rf "$pending"' EXIT

# Containers bring hundreds of mounts, which are in memory or on another mount. To ask an automount point would mount it.
awk '$3 !~ /^(autofs|cgroup2?|devpts|devtmpfs|nsfs|overlay|proc|squashfs|sysfs|tmpfs)$/ && $2 !~ /^\/(proc|sys|dev)\// { print NR, $2 }' /proc/self/mounts |
	while read -r number point; do
		# The kernel writes a space as \040.
		point=$(printf '%s' "$point" | sed 's/\\040/ /g')
		printf '%s\n' "$point" >"$pending/$number"
		{
			exec >/dev/null 2>&1 </dev/null
			timeout 3 stat -f -- "$point"
			[ $? = 124 ] || : >"$pending/$number"
		} &
	done
sleep $((2 * pace))
cat "$pending"/* 2>/dev/null
