# Saves the data of a stopped single-container Kuboard as a backup. Its folder is only read: a newer etcd starts with a copy, which also heals
# a full database. Arguments: folder, programs, name, taken, users (the prefix of their keys).
backups=$STATE/backups
new=$(work_directory "$backups")/moving
rm -rf "$new"
(umask 077 && mkdir -p "$new/secrets")
cd "$new" || exit
pid=
trap 'kill $pid 2>/dev/null || true; rm -rf "$new"' EXIT

# tar does not follow links, which the container could create.
tar -cf - -C "$folder" etcd-data | tar -xf - --no-same-owner
[ -f etcd-data/member/snap/db ] || fail "$folder/etcd-data contains no data of etcd"
[ -z "$(find etcd-data ! -type f ! -type d)" ] || fail "$folder/etcd-data contains files that etcd did not write"

ask() { env -i "$programs/etcdctl" --endpoints=unix://copy:1 --command-timeout=300s "$@" 2>>log; }
number() { sed -n "s/^\"$1\" : \([0-9]*\)\$/\1/p"; }

env -i "$programs/etcd" --data-dir etcd-data --force-new-cluster --unsafe-no-fsync --log-level error --quota-backend-bytes=68719476736 \
	--listen-client-urls unix://copy:1 --advertise-client-urls unix://copy:1 --listen-peer-urls unix://copy:2 >log 2>&1 9>&- &
pid=$!
tries=0
# A full database is not healthy until its alarm ends.
until ask alarm disarm >/dev/null; do
	tries=$((tries + 1))
	if [ $tries -gt $((600 * pace)) ] || ! kill -0 $pid 2>/dev/null; then
		fail "etcd does not start with the copy of $folder/etcd-data: $(tail -n 1 log)"
	fi
	sleep 0.2
done
revision=$(ask endpoint status -w fields | number Revision)
# Kuboard's image never compacts, so most of a large database are old revisions.
ask compact --physical "$revision" >/dev/null || grep -q 'has been compacted' log || fail "cannot compact the copy: $(tail -n 1 log)"
ask defrag >/dev/null || fail "cannot defragment the copy: $(tail -n 1 log)"
ask snapshot save etcd.db >/dev/null || fail "cannot save the copy: $(tail -n 1 log)"
count_users=$(ask get --prefix --count-only -w fields "$users" | number Count)
count_clusters=$(ask get --prefix --count-only -w fields /kind/KubernetesCluster/ | number Count)
# For the names of the clusters that use agents.
ask get --prefix /kind/KubernetesCluster/ -w json >clusters.json
kill $pid
wait $pid || true
pid=

tar -cf - -C "$folder" kuboard_agent_key 2>/dev/null | tar -xf - --no-same-owner 2>/dev/null || true
if [ -f kuboard_agent_key ] && [ ! -L kuboard_agent_key ]; then tr -d '\r\n' <kuboard_agent_key >secrets/agent-key; fi
rm -rf etcd-data log kuboard_agent_key copy:*
printf '%s\n' "taken $taken" "revision $revision" "size $(stat -c %s etcd.db)" "users $count_users" "clusters $count_clusters" \
	"reason migration" >info
sync_tree . || sync
cd /
if is_own_backup "$backups/$name"; then delete_backup "$backups/$name"; fi
[ ! -e "$backups/$name" ] || fail "$backups/$name is in the way, and is no backup of this installation"
note_created backup "$name"
mv "$new" "$backups/$name"
