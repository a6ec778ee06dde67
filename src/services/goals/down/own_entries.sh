# is_own SERVICE NAME : whether kuboard-ha or the service creates this entry of its data directory. Users choose the other names that
# start with aside-, and may have put foreign data there.
is_own() {
	case $2 in aside-[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]) return 0 ;; esac
	case $1/$2 in
	etcd/member | etcd/aside-restored | etcd/restored.db | etcd/restored.log) ;;
	questdb/db | questdb/conf | questdb/log | questdb/public | questdb/tmp | questdb/backup | questdb/snapshot) ;;
	questdb/db.copy | questdb/aside-import | questdb/hs_err_pid*.log) ;;
	kuboard/kuboard_agent_key) ;;
	backups/[0-9]*T[0-9]*Z-* | backups/audit-log | backups/copy-* | backups/failed | backups/latest | backups/lock) ;;
	backups/new | backups/moving | backups/replaced | backups/deleted) ;;
	*) return 1 ;;
	esac
}

