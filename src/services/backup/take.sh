# Runs a backup script now. `systemctl start` would wait for the retries of the unit. Arguments: script, arguments; with `optional`, a
# failure does not end the run.
# shellcheck disable=SC2086  # a list of words
reason=$("$script" $arguments 2>&1 >/dev/null) || [ -n "${optional:-}" ] || fail "${reason:-the backup failed}"
