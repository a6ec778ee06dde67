# Records which data etcd has now. Arguments: script, entry, generation, prefix, timer.
found=$("$script" lineage 2>&1) || fail "$found"
# The first backup may have run before a slow Kuboard wrote its users. A restart of the timer schedules another one.
[ "$generation" != 0 ] || systemctl try-restart "$timer"
record "$entry" "$generation $prefix $found"
