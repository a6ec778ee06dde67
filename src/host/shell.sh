# The resident shell of a session. boot.rs sends this text and the bootstrap on the host evaluates it. POSIX sh: dash,
# bash and busybox ash. Assignments come first: CLUSTER RUN STATE WORK (as src/shell/steps.sh uses them), started_by,
# interpreter, watchdog_limit, prelude, runtime.
#
# File descriptor 3 carries frames to the controller, 4 carries its requests, 9 holds the lease. Steps get neither 3 nor
# 4, so their output cannot pass for a frame. They inherit 9, so the lease lasts until the last of them has ended. An
# empty line comes before each frame, because output may end without a newline.

leased='' waiting='' stopping='' disconnected='' watchdog_pid='' listener_pid='' pacer_pid='' pace=1 seen='' observed='' stale='' requests=0
end='#kuboard-ha end'
# With one of these, each bash of a script would run ~/.bashrc.
unset SSH_CLIENT SSH2_CLIENT
# Hardened systems export this. Where sh is bash, it would end each `read` that waits longer.
unset TMOUT
# Runs a script from standard input. An argument is limited to 128 KiB and visible to all users, and a file needs a
# writable disk. With `sh -s`, bash would read byte by byte.
runner='. /proc/self/fd/0'

# The frame in $held goes first, in the same packet.
held=''
send() {
    printf '\n%s\n' ${held:+"$held"} "$*" >&3 2>/dev/null || quit
    held=''
}

# fatal WHY: ends this shell with an error.
fatal() { send "fatal $*"; quit; }

# cannot_write FOLDER WHY [KIB]: ends this shell with an error. dash reports every failed write as "I/O error", so this
# checks whether KIB (64) are still free.
cannot_write() {
    near=$1 needed=${3:-64}
    until [ -d "$near" ]; do near=${near%/*} near=${near:-/}; done
    full=$(df -Pk "$near" 2>/dev/null | {
        read -r _ && read -r _ _ _ free _ point || exit
        inodes=$(stat -f -c '%d of %c' "$near")
        case $inodes in '0 of 0' | [!0]*) [ "$free" -lt "$needed" ] || exit ;; esac
        echo "no space left on $point: $free KiB and $inodes inodes are free, $needed KiB are needed"
    })
    case $2 in *[Rr]ead-only*) full='' ;; esac
    fatal "cannot write to $1: ${full:-$2}"
}

# write_file FILE FORMAT VALUE...: writes a small file as printf does. If that fails, a second try captures the error
# message.
write_file() {
    file=$1
    shift
    # shellcheck disable=SC2059  # the format is the caller's
    { printf "$@" >"$file"; } 2>/dev/null || why=$({ printf "$@" >"$file"; } 2>&1) || cannot_write "${file%/*}" "$why"
}

# require TOOL PACKAGE: ends this shell with an error if the tool is missing.
require() { command -v "$1" >/dev/null || fatal "$1 is missing: install $2"; }

# Ends this shell between steps.
quit() {
    trap '' TERM HUP PIPE
    [ -z "$pacer_pid" ] || kill -9 "$pacer_pid" 2>/dev/null
    release
    exit 0
}

# Stops the helper processes and releases the lease. flock -u releases it even if a process that a step left behind
# still has the descriptor open. A killed shell does not get here: then the lease lasts until its steps have ended.
release() {
    [ -z "$watchdog_pid" ] || kill -9 "$watchdog_pid" 2>/dev/null
    [ -z "$listener_pid" ] || kill -9 "$listener_pid" 2>/dev/null
    if [ -n "$leased" ]; then
        # Steps leave these scripts for what must not outlast the run. Each has its own functions.
        for script in "$WORK"/at-release.*; do
            [ ! -f "$script" ] || run_observation $((10 * pace)) "set -eu; pace=$pace; . '$script'" >/dev/null 2>&1
        done
        rm -rf "$WORK"
        flock -u 9
    fi
    leased='' watchdog_pid=''
}

# Kills a child process. Not with TERM: a new child still has this shell's handler and would ignore it.
kill_child() {
    kill -9 "$1"
    wait "$1"
} 2>/dev/null

# Seconds since the epoch into $now and since boot into $up, without starting a process.
now() { read -r up _ </proc/uptime; now=$((booted + ${up%.*})); }

# Reads $1 bytes into $text. dd reads no byte too many. If the last line is missing, the controller is gone.
read_text() {
    text=$(dd bs="$1" count=1 iflag=fullblock <&4 2>/dev/null)
    case $text in *"$end") ;; *) quit ;; esac
}

# run_observation LIMIT TEXT: runs a script for at most LIMIT seconds, with all its children. Exit status 124 means
# timed out.
# shellcheck disable=SC2086  # the interpreter may have arguments
run_observation() {
    printf '%s\n' 'exec </dev/null' "$prelude" "$runtime" "$2" 2>/dev/null |
        timeout -k 5 "$1" $interpreter -c "$runner" kuboard-ha 3>&- 4<&-
}

# run_script LIMIT TEXT: the same for a precondition or a step. Its text is in a file in $WORK, so no process has to
# pipe it.
# shellcheck disable=SC2086
run_script() {
    write_file "$WORK/text" '%s\n' ". '$WORK/runtime'" 'set -eu' "$2"
    timeout -k 5 "$1" $interpreter "$WORK/text" 3>&- 4<&- </dev/null
}

# The variables and functions of every script: the controller's quoted values and prelude.sh.
prelude="CLUSTER='$CLUSTER' RUN='$RUN' STATE='$STATE' WORK='$WORK' RESIDENT=$$
$prelude"
eval "$prelude"

# gather LIMIT SIZE: runs a script that observes or downloads. It needs neither the lease nor a writable disk. In the
# script, $now is the time in seconds since the epoch, and $up in seconds since boot.
gather() {
    read_text "$2"
    # Read before the first script runs: a plan rests on several scripts, and a run that changes something during
    # any of them makes it stale.
    read_holder
    [ -n "$observed" ] || seen=$holder observed=yes
    find_other
    [ -z "$other" ] || seen=busy
    now
    # Old versions of bash write here-documents to files, and /tmp may be full or read-only.
    text="now=$now up=$up TMPDIR=/run; export TMPDIR
$text"
    printed=$(run_observation "$1" "$text" 9>&-; printf '\n%s' "$?")
    code=${printed##*[!0-9]}
    printed=${printed%?"$code"}
    # The controller reads the output by its size, so nothing in it can pass for a frame.
    printf '\n%s\n%s' "gathered $code ${#printed} $other" "$printed" >&3 2>/dev/null || quit
}

# stream SIZE: runs a read-only script without a time limit, and sends its output at once. The line $end follows it. The
# script has its own process group, which is killed when the script or this shell's input ends. Without the empty lines on
# standard error, sshd would need hours to notice that the controller's machine is gone.
# shellcheck disable=SC2016,SC2086  # the script expands its text; the interpreter may have arguments
stream() {
    read_text "$1"
    require setsid util-linux
    {
        # A killed process that still waits in `read` would take a byte of the next request, so the script waits for its end.
        printf '%s\n' 'exec </dev/null 2>&1' '{ read -r _ <&4; kill -9 -$$; } &' \
            'trap "{ kill -9 $!; wait $!; } 2>/dev/null || :; kill -9 -$$" EXIT TERM HUP' \
            'while sleep 30; do echo >&5; done &' "$prelude" "$runtime" "$text" |
            setsid $interpreter -c "$runner" kuboard-ha >&3 3>&- 9>&-
    } 5>&2 2>/dev/null
    send "$end"
}

# The record of another run that holds the lease into $other, or nothing. Creates no file and locks only for the test.
find_other() {
    other=''
    [ -z "$leased" ] && [ -e "$STATE/lease" ] || return 0
    ! flock -s -n 8 2>/dev/null 8<"$STATE/lease" || return 0
    read_active_holder
    other=$holder
}

# The record of the last run that held the lease into $holder.
read_holder() {
    holder=''
    [ ! -f "$STATE/holder" ] || IFS='' read -r holder <"$STATE/holder"
} 2>/dev/null

# The same while another run holds the lease. The record is empty for a moment when that run writes it.
read_active_holder() {
    read_holder
    [ -n "$holder" ] || { sleep 0.1; read_holder; }
}

# write_holder STEP LIMIT: records who holds the lease, for other runs. The process id tells two shells of one run
# apart.
write_holder() {
    # A step of `down --delete-data` has deleted $STATE.
    [ ! -e "$WORK/deleted" ] || return 0
    now
    write_file "$STATE/holder" '%s %s %s %s %s %s %s\n' "$RUN" "$1" "$now" "$2" "$$" "${leased_at:=$now}" "$started_by"
}

# lease: takes the lease, or answers who holds it. "stale" means that another run held it since this shell's first
# observation.
lease() {
    if [ -z "$leased" ]; then
        require flock util-linux
        why=$( (umask 077 && mkdir -p "$STATE" && : >>"$STATE/lease") 2>&1) || cannot_write "$STATE" "$why"
        exec 9>>"$STATE/lease"
        # Another shell's find_other locks the file for a moment, hence the second try.
        if ! flock -n 9 && ! { sleep 0.2 && flock -n 9; }; then
            exec 9>&-
            read_active_holder
            send "busy $holder"
            return
        fi
        leased=yes
        read_holder
        [ -z "$observed" ] || [ "$holder" = "$seen" ] || stale=stale
        # A killed shell may have left files there.
        why=$( (umask 077 && rm -rf "$WORK" && mkdir -p "$WORK" && date >"$WORK/since") 2>&1) ||
            cannot_write "$WORK" "$why"
        write_holder - 0
        start_watchdog
    fi
    send "leased $stale"
    stale=''
}

# job ID SIZE: runs a job. Its text sets $pace, and calls use_runtime, then precondition, step and next_job.
job() {
    read_text "$2"
    [ -n "$leased" ] || fatal "a job needs the lease"
    job=$1 ended=''
    write_file "$WORK/go" '%s\n' on
    # The controller sends nothing during a job. Any input, and above all its end, means: stop after this step. Emptying
    # a file works on a full disk too.
    { read -r _ <&4; : >"$WORK/go"; } 3>&- 9>&- &
    listener_pid=$!
    eval "$text"
    kill_child "$listener_pid"
    listener_pid=''
    [ -s "$WORK/go" ] || stopping=yes
    write_holder - 0
    send "done $job"
}

# use_runtime [TEXT]: sets what each precondition and step of this request reads first. The default is $runtime.
use_runtime() { write_file "$WORK/runtime" '%s\n' "pace=$pace" "$prelude" "${1:-$runtime}"; }

# next_job ID: ends the job and starts the next one of the same request. Nothing runs after a job that has not succeeded.
next_job() {
    [ -z "$ended" ] || return 0
    write_holder - 0
    send "done $job"
    job=$1
}

# Sends the output of a step without secrets, at most the last 64 KiB.
send_output() { [ ! -s "$WORK/output" ] || hide_secrets <"$WORK/output" | tail -c 65536 | sed 's/^/|/' >&3; }

# precondition INDEX LIMIT TEXT: ends the job before its first step if the text fails.
precondition() {
    [ -z "$ended" ] || return 0
    run_script "$2" "$3" >"$WORK/output" 2>&1
    code=$?
    [ "$code" != 0 ] || return 0
    ended=yes
    send_output
    send "precondition-failed $1"
}

# step INDEX LIMIT TEXT: runs a step. "begin" is sent first: if the controller is gone, the shell ends there.
step() {
    [ -z "$ended" ] || return 0
    if [ ! -s "$WORK/go" ] || [ -n "$stopping" ]; then
        ended=yes
        send "stopped $1"
        return 0
    fi
    write_holder "$job/$1" "$2"
    send "begin $1"
    write_file "$WORK/changed" ''
    run_script "$2" "$3" >"$WORK/output" 2>&1
    code=$?
    # A full disk may have cut off the step's error message. This write then reports the full disk.
    [ "$code" = 0 ] || write_file "$WORK/room" '%1024s' ''
    # timeout exits with 137 if it had to send KILL.
    now
    if [ "$code" = 137 ]; then read -r _ _ since _ <"$STATE/holder"; [ $((now - since)) -lt "$2" ] || code=124; fi
    changed=yes
    [ ! -s "$WORK/changed" ] || changed=no
    send_output
    # The next step or the end of the job follows at once.
    held="end $1 $code $changed"
    [ "$code" = 0 ] || ended=yes
}

# read-secret ID: sends the size of a secret in bytes and its value, or -1 if the host does not have it.
send_secret() {
    if [ -f "$STATE/secrets/$1" ]; then
        send "value $(wc -c <"$STATE/secrets/$1")"
        cat "$STATE/secrets/$1" >&3
    else
        send 'value -1'
    fi
}

# store-secret ID SIZE: stores a secret in $WORK (in memory, readable by root only) until a step moves it to its place.
store_secret() {
    [ -n "$leased" ] || fatal "storing a secret needs the lease"
    (umask 077 && dd bs="$2" count=1 iflag=fullblock <&4 >"$WORK/secret.$1" 2>/dev/null) ||
        cannot_write "$WORK" 'writing a secret failed'
    [ "$(wc -c <"$WORK/secret.$1")" -eq "$2" ] || quit
    send stored
}

# has-file SHA256 PATH: answers whether the host already has this file.
has_file() {
    if [ -f "$2" ] && digest "$2" && [ "$digest" = "$1" ]; then send present; else send absent; fi
}

# receive-file SIZE SHA256 PATH: the file gets its name only after its digest was verified and its content is on the
# disk, so a power cut leaves no partial file under that name. Also removes partial files that killed shells left.
receive_file() {
    part=$3.$$.part
    rm -f "$3".*.part
    (umask 077 && mkdir -p "${3%/*}" && : >"$part") || cannot_write "${3%/*}" "cannot create $part"
    if ! {
        { [ "$1" -lt 65536 ] || dd bs=65536 count="$(($1 / 65536))" iflag=fullblock 2>/dev/null; } &&
            { [ "$(($1 % 65536))" -eq 0 ] || dd bs="$(($1 % 65536))" count=1 iflag=fullblock 2>/dev/null; }
    } <&4 >"$part"; then
        rm -f "$part"
        cannot_write "${3%/*}" "writing $1 bytes failed" "$(($1 / 1024 + 64))"
    fi
    if [ "$(wc -c <"$part")" -ne "$1" ]; then
        rm -f "$part"
        quit
    fi
    digest "$part" || fatal "cannot read $part"
    if [ "$digest" != "$2" ]; then
        rm -f "$part"
        send "damaged $digest"
        return
    fi
    sync "$part" 2>/dev/null || sync
    mv -f "$part" "$3" || cannot_write "${3%/*}" "cannot rename $part"
    # With this record a later step of this run need not read the file again (is_staged in src/shell/steps.sh).
    [ ! -d "$WORK" ] || archive_stamp "$3" >"$WORK/verified.$2"
    send present
}

# send-folder PATH: sends the size of a folder as a tar archive, and the archive, or -1 if the host does not have it.
send_folder() {
    if [ ! -d "$1" ]; then
        send 'value -1'
        return
    fi
    size=$(archive "$1" | wc -c)
    send "value $size"
    # The controller waits for this many bytes, even if the folder is deleted now.
    { archive "$1"; cat /dev/zero; } 2>/dev/null | head -c "$size" >&3
}

archive() { tar -c -f - -C "${1%/*}" -- "${1##*/}" 2>/dev/null; }

# Starts a process that ends this shell if it holds the lease and receives no request for watchdog_limit seconds: the
# controller is gone. $WORK/waiting has the number of the awaited request, and is empty while a request runs. (dash has
# no read -t. The sleeps are short because killing the watchdog with -9 leaves its last sleep running.)
start_watchdog() {
    (
        last='' seconds=0 pause=$(((watchdog_limit + 9) / 10))
        while sleep "$pause" && kill -0 "$$"; do
            read -r request <"$WORK/waiting" || request=''
            if [ -z "$request" ] || [ "$request" != "$last" ]; then seconds=0; fi
            last=$request seconds=$((seconds + pause))
            [ "$seconds" -le "$watchdog_limit" ] || kill -TERM "$$"
        done
    ) </dev/null >/dev/null 2>&1 3>&- 4<&- 9>&- &
    watchdog_pid=$!
}

# Starts a process that reports every few seconds how many milliseconds this host needs to start a process (pace.rs). It takes the mean
# of six, of three if they are quick, or of those that start within 0.3 s. A quick command has ended before the first report.
start_pacer() {
    (
        # With exec, no copy of an earlier descriptor keeps the connection open.
        exec 5>&2 >/dev/null 2>&1
        reports=0
        while sleep $((reports < 3 ? 1 : 4)) 5>&- && kill -0 "$$"; do
            read -r from _ </proc/uptime
            for count in 1 2 3 4 5 6; do
                cat /dev/null
                read -r to _ </proc/uptime
                took=$((${to%.*}${to#*.} - ${from%.*}${from#*.}))
                if [ "$took" -ge 30 ] || [ "$count.$((took > 1))" = 3.0 ]; then break; fi
            done
            echo "kuboard-ha pace $((took * 10 / count))" >&5
            reports=$((reports + 1))
        done
    ) 3>&- 4<&- &
    pacer_pid=$!
}

# Waits for the next request.
read_request() {
    requests=$((requests + 1))
    [ -z "$leased" ] || write_file "$WORK/waiting" '%s\n' "$requests"
    waiting=yes
    IFS=' ' read -r verb one two rest <&4
    result=$?
    waiting=''
    [ -z "$leased" ] || { echo >"$WORK/waiting"; } 2>/dev/null
    return "$result"
}

serve() {
    # Handlers instead of '': the processes of a step would inherit an ignored signal.
    trap 'disconnected=yes' PIPE
    trap 'stopping=yes; [ -z "$waiting" ] || quit' TERM HUP
    for tool in cat date head mkdir rm sleep tail timeout wc; do require "$tool" coreutils; done
    require sed sed
    require find findutils
    stamp=$(date +%s%N)
    read -r up _ </proc/uptime
    seconds=${stamp%%[!0-9]*}
    if [ "${#seconds}" -gt 15 ]; then seconds=${seconds%?????????}; fi
    booted=$((seconds - ${up%.*}))
    send "ready $stamp"
    start_pacer
    while [ -z "$stopping" ] && [ -z "$disconnected" ] && read_request; do
        case $verb in
            ping) send pong ;;
            gather) gather "$one" "$two" ;;
            stream) stream "$one" ;;
            lease) lease ;;
            release) release; exec 9>&- ;;
            job) job "$one" "$two" ;;
            read-secret) send_secret "$one" ;;
            store-secret) store_secret "$one" "$two" ;;
            has-file) has_file "$one" "$two${rest:+ $rest}" ;;
            send-folder) send_folder "$one" ;;
            receive-file) receive_file "$one" "$two" "$rest" ;;
            *) fatal "unknown request $verb" ;;
        esac
    done
    release
    send bye
    quit
}

cd / || exit 1
serve
