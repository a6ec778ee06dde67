# Exits 0 if a replica works, else prints what is missing on the last line. Arguments: as in probe.sh, and
# steady (how many seconds the pages must have answered).
mark=$WORK/kuboard.steady
since=$(cat "$mark" 2>/dev/null) || since=
rm -f "$mark"
# The last line names the problem, even if the connection to another host hangs.
# shellcheck disable=SC2016,SC2086  # the inner bash expands its own variables; $etcd is a list
output=$(timeout 8 bash -c "$http_ask$opens$soon$reached"'
	address=$1 http_port=$2 agent_port=$3 questdb=$4 questdb_port=$5
	shift 5
	not_yet() { problem=$* && echo "$problem" && return 1; }
	answers() {
		ask "$address" "$http_port" /kuboard-resources/version.json
		answer=${answer#* }
		case $answer in 200*text/html*) answer="200 with a foreign page" ;; *) answer=${answer%%[!0-9]*} ;; esac
		[ "$answer" = 200 ] || not_yet "http://$address:$http_port answers ${answer:-nothing}" || return
		opens "$address" "$agent_port" || not_yet "the agent port $address:$agent_port accepts no connection" || return
	}
	soon answers
	code=$?
	etcd_reached "$@" || exit
	[ -z "$questdb" ] || reaches QuestDB "$questdb" "$questdb_port" || exit
	[ "$code" = 0 ] || not_yet "$problem"' - \
	"$address" "$http_port" "$agent_port" "$questdb" "$questdb_port" $etcd) || waits_for "$output"

# Balancers use a replica again only after two good checks. The next replica must not stop before that.
read -r up _ </proc/uptime
up=${up%.*}
if [ $((up - ${since:=$up})) -lt "$steady" ]; then
	printf '%s\n' "$since" >"$mark"
	fail "the replica answers; balancers will use it in $((steady - up + since)) s"
fi

# If the replica does not report whether logins work, start one.
login_works=0
# shellcheck disable=SC2016  # the inner bash expands its own variables
timeout 5 bash -c "$http_ask$logs_in"'address=$1 http_port=$2
	logs_in' - "$address" "$http_port" || login_works=$?
case $login_works in
0) exit 0 ;;
1) fail "logins fail at http://$address:$http_port: the login server cannot write to etcd, see: docker logs --tail 50 kuboard" ;;
esac
status=$(http_get "$address" "$http_port" "$login_path") || status=
status=${status#* }
status=${status%%[!0-9]*}
case $login/$status in
*/302 | */303) ;;
default/*) fail "the login page http://$address:$http_port/sso/auth does not work: ${status:-no answer}" ;;
*/200) ;;
*) fail "the login page http://$address:$http_port/sso/auth does not work: ${status:-no answer}" ;;
esac
