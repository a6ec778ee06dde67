# shellcheck shell=sh
# Stand-ins for the clock, the disk, etcd, QuestDB and the storage. `site.rs` sets the variables in capitals.

date() {
	case $* in *-d\ *) command date "$@" ;; +%s) echo "$NOW" ;; *) command date -d "@$NOW" "$@" ;; esac
}

# A disk of 100 GiB.
df() { printf 'Used Avail\n%s %s\n' $((104857600 - FREE)) "$FREE"; }

sleep() { :; }
systemctl() { echo "$*" >>"$ROOT/systemctl"; }
runuser() { shift 3 && "$@"; }
timeout() { shift 3 && "$@"; }

env() {
	while case $1 in -i | *=*) true ;; *) false ;; esac do shift; done
	"$@"
}

daemon() { exec sleep 60; }
etcd() { daemon; }
etcdutl() { echo "\"Revision\" : $REVISION"; }

hash_at() { echo 7; }
is_healthy() { :; }

etcdctl() {
	call=$*
	case ${call% --dial-timeout=*} in
	*'snapshot save'*) echo "$REVISION" >"$6" ;;
	*hashkv*) echo "\"Hash\" : $(hash_at "$1" "$7")" ;;
	*'endpoint health') is_healthy ;;
	*'  --count-only') printf '"%s" : %s\n' Revision "$REVISION" Count 20 ;;
	*) printf '"%s" : %s\n' Revision "$REVISION" CreateRevision "$LINEAGE" Count "$USERS" ;;
	esac
}

# The JSON gateway of an etcd that has only users. It omits zeros, as the real one does.
gateway() {
	printf '{"header":{"cluster_id":"1","revision":"%s"}' "$REVISION"
	if [ "$USERS" != 0 ]; then
		case $1 in
		*count_only*) ;;
		*) printf ',"kvs":[{"key":"L2tpbmQvYQ==","create_revision":"%s","value":"YQ=="}]' "$LINEAGE" ;;
		esac
		printf ',"count":"1"'
	fi
	printf '}'
}

respond() { gateway "$1"; }

curl() (
	output=
	while [ $# -gt 1 ]; do
		case $1 in --data-binary) request=$2 ;; -o) output=$2 ;; -w) echo 100 ;; esac
		shift
	done
	case $1 in */deleterange) : >"$ROOT/replaced" ;; esac
	if [ -n "$output" ]; then exec >"$output"; fi
	respond "$request"
)

pgwire_login() {
	case $5 in
	backup*) mkdir -p "${copy:?}/1/conf" "$copy/1/db" ;;
	*tables*) echo audit ;;
	*) echo "$USERS" ;;
	esac
}

age() { cat; }

remove() { rm "$1"; }
store() { cp "$1" "$2"; }

rclone() {
	while [ "${1#--}" != "$1" ]; do shift 2; done
	case $* in
	lsf*--format\ sp*) find "$ROOT/copies" -type f -printf '%s;%f\n' ;;
	lsf*) ls "$ROOT/copies" ;;
	rcat*) store /dev/stdin "${2#s3:}" ;;
	copyto*) store "$2" "${3#s3:}" ;;
	# As on S3.
	moveto*) store "${2#s3:}" "${3#s3:}" && remove "${2#s3:}" ;;
	deletefile*) remove "${2#s3:}" ;;
	*) return 1 ;;
	esac
}
