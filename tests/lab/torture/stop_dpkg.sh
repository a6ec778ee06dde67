#!/bin/sh
# A status logger of dpkg, which must be its parent. It stops dpkg at the first line that matches the pattern in /run/stop-at.
# The name does not identify dpkg, because its children have the same name until they start their programs.
if [ -f /run/stop-at ] && grep -qE -f /run/stop-at; then
	rm /run/stop-at
	kill -STOP "$PPID" && : >/run/stopped
fi
exec cat >/dev/null
