# Runs a backup script now. `systemctl start` would wait for the retries of the unit. Arguments: script, arguments; with `entry` and
# `value`, a success is recorded in the manifest. `precedes` is the change that follows the backup.
export precedes="${precedes:-}"
# shellcheck disable=SC2086  # a list of words
reason=$("$script" $arguments 2>&1 >/dev/null) || fail "${reason:-the backup failed}"
[ -z "${entry:-}" ] || record "$entry" "$value"
