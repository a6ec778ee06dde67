# shellcheck shell=bash
# Functions for all parts of the lab. Sourced by ../lab.

# say TEXT: prints progress.
say() { printf 'lab: %s\n' "$*" >&2; }

# die TEXT: prints what is wrong and what to do, and exits.
die() {
    printf 'lab: %s\n' "$*" >&2
    exit 1
}

call() { "$@"; }

# is_among WORD LIST
is_among() { [[ " $2 " == *" $1 "* ]]; }

# is_at_least VERSION MINIMUM
is_at_least() { printf '%s\n' "$2" "$1" | sort -C -V; }

as_root() {
    if [ "$(id -u)" = 0 ]; then
        "$@"
    elif command -v sudo > /dev/null; then
        sudo "$@"
    else
        die "this needs root: run as root, or install sudo"
    fi
}

# logged WHAT LOG COMMAND...: runs COMMAND with its output in LOG, and prints the time every 15 s, with the last line of LOG if that is new.
logged() {
    local what=$1 log=$2 started=$SECONDS caller=$BASHPID ticker status=0 line shown=''
    shift 2
    say "$what (log: $log)"
    # Sleeps for only 1 s at a time, because a killed loop leaves its `sleep` running.
    while sleep 1 && kill -0 "$caller" 2> /dev/null; do
        [ $(((SECONDS - started) % 15)) -eq 14 ] || continue
        line=$(tail -n 1 "$log" | tr -d '\r' | sed 's/^ *//' | cut -c 1-80)
        if [ "$line" = "$shown" ]; then line=''; else shown=$line; fi
        say "$what: $((SECONDS - started + 1)) s${line:+; $line}"
    done > /dev/null 8>&- 9>&- &
    ticker=$!
    "$@" > "$log" 2>&1 < /dev/null || status=$?
    kill "$ticker"
    wait "$ticker" 2> /dev/null || true
    [ "$status" -eq 0 ] || tail -n 5 "$log" >&2
    return "$status"
}

# shellcheck disable=SC2032
# docker ...: the Docker client, with sudo if this user may not use its socket.
docker() {
    if [ "$(id -u)" = 0 ] || [ -w /var/run/docker.sock ]; then
        command docker "$@"
    else
        # shellcheck disable=SC2033  # the program, not this function
        sudo docker "$@"
    fi
}

engine_answers() { docker version -f '{{.Server.Version}}' > /dev/null 2>&1; }

need_engine() {
    engine_answers || die "Docker does not answer. Run: lab prepare"
}

# until_true SECONDS COMMAND...: repeats COMMAND until it succeeds; false after SECONDS.
until_true() {
    local deadline=$((SECONDS + $1))
    shift
    until "$@"; do
        [ "$SECONDS" -lt "$deadline" ] || return 1
        sleep 0.3
    done
}

container() { printf 'kuboard-ha-lab-%s-%s' "$lab" "$1"; }
network() { printf 'kuboard-ha-lab-%s' "$lab"; }
architecture() { dpkg --print-architecture; }

# address SUBNET NUMBER: 10.99.16.0/24 and 11 make 10.99.16.11.
address() { printf '%s.%s' "${1%.*}" "$2"; }

digest_of() { sha256sum "$1" | cut -d' ' -f1; }
