# Prints the content of the data directory and the running process. The output is only valid if its last line is `end`.
echo 'wal no'
if [ -d "$data_dir" ]; then
	# etcd ignores other files, so they only matter before it gets the directory.
	others=-false
	if [ -e "$STATE/secrets/etcd-token" ] && [ "$(stat -c %U "$data_dir")" = etcd ]; then others=-true; fi
	# find does not follow links, which the service could create.
	(cd -- "$data_dir" && find . -ignore_readdir_race -mindepth 1 -maxdepth 3 \
		-path './member/wal/*.wal' -printf 'wal yes\n' \
		-o -path ./member/wal \
		-o -path './*/*' -prune \
		-o -name lost+found -prune \
		-o -name 'aside-*' -prune -type d \( -uid "$(stat -c %u .)" -o -name 'aside-by-hand.*' \) -printf 'aside %P\n' \
		-o "$others" ! -name member ! -name proxy -prune \
		-o ! -name 'aside-*' -printf 'entry %P\n') || exit 1
fi
if grep -qsx 'ETCD_INITIAL_CLUSTER_TOKEN="\{0,1\}kuboard_etcd_cluster_token"\{0,1\}' /etc/etcd.env; then echo token manual; fi
unit='' load='' active='' sub='' pid=0 run='' restarts=0
# Each unit is a block of properties in any order, and an empty line ends it.
while IFS='=' read -r key value; do
	case $key in
	'')
		[ "$unit" != etcd.service ] || break
		load='' active='' sub='' pid=0 run='' restarts=0
		;;
	Id) unit=$value ;;
	LoadState) load=$value ;;
	ActiveState) active=$value ;;
	SubState) sub=$value ;;
	MainPID) pid=$value ;;
	InvocationID) run=$value ;;
	NRestarts) restarts=$value ;;
	esac
done <<UNITS
${units:-}

UNITS
if [ "${pid:-0}" != 0 ] && exe=$(readlink "/proc/$pid/exe"); then
	# The kernel names the program without links.
	real=$(cd -P /opt/kuboard-ha && pwd -P) && case $exe in "$real"/*) exe=/opt/kuboard-ha${exe#"$real"} ;; esac
	printf 'exe %s\n' "$exe"
	tr '\0' '\n' <"/proc/$pid/environ" 2>/dev/null |
		sed -n -e 's/^\(ETCD_INITIAL_CLUSTER_TOKEN=\).*/env \1***/p;t' -e 's/^ETCD_[A-Z0-9_]*=/env &/p'
fi
# If the process does not stay up, the journal of its last run shows why. After an automatic restart this run may have no output
# yet, so all runs of the last minute count. The journal of a stopped unit is not read, because its reason may be outdated.
if [ "$load" = loaded ] && [ "$active/$sub" != active/running ] && [ "$active" != inactive ] && [ -n "$run" ]; then
	set -- "_SYSTEMD_INVOCATION_ID=$run"
	[ "$restarts" = 0 ] || set -- _SYSTEMD_UNIT=etcd.service --since=-1min
	timeout 2 journalctl "$@" -n 200 -o cat --no-pager -q 2>/dev/null | sed -n \
		-e 's/.*tocommit(.*) is out of range.*/complaint amnesiac/p' \
		-e 's/.*has already been bootstrapped.*/complaint already-bootstrapped/p' \
		-e 's/.*cluster ID mismatch.*/complaint cluster-id-mismatch/p' \
		-e 's/.*member count is unequal.*/complaint member-count-unequal/p' \
		-e 's/.*permanently removed from the cluster.*/complaint removed/p' \
		-e 's/.*bind: cannot assign requested address.*/complaint address-not-here/p' \
		-e 's/.*bind: address already in use.*/complaint port-taken/p' \
		-e 's/.*[Pp]ermission denied.*/complaint permission-denied/p' \
		-e 's/.*no space left on device.*/complaint disk-full/p' \
		-e 's/.*\(snap: crc mismatch\|failed to recover v3 backend\|failed to find database snapshot\).*/complaint corrupt-database/p' \
		-e 's/.*\(freepages: failed to get\|panic: .*[Pp]age \|invalid database\|file size too small\).*/complaint corrupt-database/p' \
		-e 's/.*\(crc mismatch\|max entry size limit\|wal: file not found\|wal: slice bounds\).*/complaint corrupt-wal/p' \
		-e 's/.*server version is lower than determined cluster version.*/complaint newer-data/p' \
		-e 's/.*detected disallowed .*v2.*/complaint v2-data/p' \
		-e 's/.*[Ee]xec format error.*/complaint wrong-architecture/p' | sort -u
fi
echo end
