# Observes a Kuboard that kuboard-ha did not install: `KEY VALUE` lines. Values of secrets stay on the host. Arguments: backups, users, clusters
# (requests to its etcd).
secret_names='PASS|SECRET|TOKEN|KEY|CREDENTIAL'
# Containers of the image, without those of kuboard-ha and of Kubernetes. A running one comes first, then the one that an earlier run has
# stopped.
containers() {
	command -v docker >/dev/null 2>&1 && is_active docker.service || return 0
	all=$(docker ps -aq --no-trunc)
	[ -n "$all" ] || return 0
	# shellcheck disable=SC2086  # ids
	docker inspect --format '{{.Id}} {{.State.Running}} {{.Name}} {{.Config.Image}} {{index .Config.Labels "kuboard-ha.config"}}' $all |
		awk '$4 ~ /(^|\/)kuboard(:|@|$)/ && $3 !~ /^\/k8s_/ && ($5 == "" || $5 ~ /^</) {
			print ($2 == "true" ? 1 : $3 == "/kuboard-before-ha" ? 2 : 3), $1
		}' | sort -n
}
# environment CONTAINER : the variables that the image does not set itself.
environment() {
	lines='{{range .Config.Env}}{{json .}}{{println}}{{end}}'
	{
		docker image inspect --format "$lines" "$(docker inspect --format '{{.Image}}' "$1")"
		echo own
		docker inspect --format "$lines" "$1"
	} | awk -v secret_names="$secret_names" '
		$0 == "own" { own = 1; next }
		!own { baked[$0] = 1; next }
		$0 == "" || $0 in baked { next }
		{
			name = substr($0, 2)
			sub(/=.*/, "", name)
			if (name == "KUBOARD_QUEST_DB_URI") { sub(/.*@/, ""); sub(/["\/].*/, ""); print "questdb " $0 }
			else if (name ~ secret_names || toupper($0) ~ ("://[^ ]*(@|[?][^ ]*(" secret_names "))")) print "secret " name
			else print "env " $0
		}'
}
# data_in_container : sets $folder for a container without a volume. containerd's image store does not name the directory of a container's
# layer, so `up` makes a copy. Its path has the time of the stop, because a rollback makes it outdated.
data_in_container() {
	layer=$(docker inspect --format '{{index .GraphDriver.Data "UpperDir"}}' "$container")
	case $layer in /*) folder=$layer/data && return ;; esac
	folder=$STATE/old-kuboard/$(printf %s "$stopped" | tr -cd 0-9)
	[ -z "$stopped" ] || [ ! -d "$folder" ] || return 0
	printf '%s\n' "folder $folder" 'needs-copy true'
	if [ -n "$stopped" ]; then
		docker inspect --size --format 'etcd {{.SizeRw}}' "$container"
		date -d "$stopped" '+written %s'
	else
		sizes "/proc/$(docker inspect --format '{{.State.Pid}}' "$container")/root/data"
	fi
	folder=
}
# sizes FOLDER : prints the sizes of both databases, and when etcd last wrote.
sizes() {
	# find does not follow links, which the container can create.
	find "$1" -ignore_readdir_race -type f -printf '%s %T@ %P\n' 2>/dev/null | awk '
		$3 ~ /^etcd-data\// { etcd += $1 }
		$3 ~ /^etcd-data\/member\/wal\/.*\.wal$/ && $2 > written { written = $2 }
		$3 ~ /^questdb-data\/db\// { audit += $1 }
		END { printf "etcd %.0f\naudit %.0f\nwritten %.0f\n", etcd, audit, written }'
}
# body : the body of an HTTP answer in one line.
body() { tr -d '\r\n' | sed 's/^[^{]*//'; }

address='' variables='' pod_settings=''
pod=$(pod_manifest /etc/kubernetes/manifests)
# The user stops a static pod by moving its manifest to /root.
pod_file=${pod:-$(pod_manifest /root)}
[ -z "$pod_file" ] || pod_settings=$(read_pod "$pod_file")
folder=$(printf '%s\n' "$pod_settings" | sed -n 's/^volume //p')
: "${folder:=/usr/share/kuboard}"
container=$(containers | sed -n '1s/.* //p')
stopped=${container:+$(docker inspect --format '{{if not .State.Running}}{{.State.FinishedAt}}{{end}}' "$container")}
# A container that a pod has replaced has outdated data.
if [ -n "$pod_file" ] && [ -n "$stopped" ] && find "$folder/etcd-data" -type f -newermt "$stopped" | grep -q .; then container=; fi
if [ -n "$container" ]; then
	# Templates of Docker 18.09 and earlier cannot cut a text.
	docker inspect --format 'name {{.Name}}
running {{.State.Running}}
image {{.Config.Image}}
restart {{.HostConfig.RestartPolicy.Name}}
{{range $inside, $bound := .HostConfig.PortBindings}}{{range $bound}}port {{$inside}} {{.HostPort}}
{{end}}{{end}}' "$container" | sed '1s|/||'
	variables=$(environment "$container")
	printf '%s\n' "$variables"
	folder=$(docker inspect --format '{{range .Mounts}}{{if eq .Destination "/data"}}{{.Source}}{{end}}{{end}}' "$container")
	[ -n "$folder" ] || data_in_container
	address=$(docker inspect --format '{{range .NetworkSettings.Networks}}{{println .IPAddress}}{{end}}' "$container" | head -n 1)
elif [ -n "$pod_file" ]; then
	printf '%s\n' "pod $pod" "manifest $pod_file" "$pod_settings"
fi
[ -d "$folder" ] || folder=
if [ -n "$folder" ]; then
	echo "folder $folder"
	# A pod that was deleted runs a little longer.
	if [ -z "$container" ] && grep -qsa 'data-dir=/data/etcd-data' /proc/[0-9]*/cmdline; then echo 'running true'; fi
	sizes "$folder"
fi
until [ -d "$backups" ]; do backups=${backups%/*}; done
df -Pk "$backups" | awk 'NR == 2 { printf "free %.0f\n", $4 * 1024 }'
# etcd of a cluster built by hand, on this host or where the replica finds it.
endpoint=$(printf '%s\n' "$variables" | sed -n 's/^env "KUBOARD_ETCD_ENDPOINTS=\([^,"]*\).*/\1/p')
if [ "${container:-$pod}" = '' ]; then endpoint=127.0.0.1:2379; fi
case $endpoint in
*:*)
	echo "members $(http_post "${endpoint%:*}" "${endpoint##*:}" /v3/cluster/member/list '{}' | body)"
	echo "etcd-version $(http_get "${endpoint%:*}" "${endpoint##*:}" /version | body)"
	;;
esac
if [ -n "$address" ]; then
	echo "users $(http_post "$address" 2379 /v3/kv/range "$users" | body)"
	echo "clusters $(http_post "$address" 2379 /v3/kv/range "$clusters" | body)"
	echo "version $(http_get "$address" 80 /kuboard-resources/version.json | body)"
fi
# What else runs here, to explain why nothing can be migrated.
grep -ls '^file ' /var/lib/kuboard-ha/*/manifest | awk -F / '{ print "managed " $5 }'
if [ -z "$container" ]; then
	server=$(grep -lsx kuboard-server /proc/[0-9]*/comm | head -n 1)
	case ${server:+$(cat "${server%comm}cgroup")} in
	'') if [ -d /usr/share/kuboard/etcd ]; then echo 'runtime kubernetes'; fi ;;
	*kubepods*) echo 'runtime kubernetes' ;;
	*libpod*) echo 'runtime podman' ;;
	*) if is_active snap.docker.dockerd.service; then echo 'runtime snap'; else echo 'runtime unknown'; fi ;;
	esac
fi
