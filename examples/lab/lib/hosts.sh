# shellcheck shell=bash
# The hosts and the network of a lab: boot, faults, removal. Sourced by ../lab.

default_subnet=10.99.16.0/24

lab_dir() { printf '%s/%s' "$labs" "$lab"; }

is_running() { [ "$(docker container inspect -f '{{.State.Running}}' "$1" 2> /dev/null)" = true ]; }
exists() { docker container inspect "$1" > /dev/null 2>&1; }

# subnet: prints the subnet of the lab if the lab exists.
subnet() { docker network inspect -f '{{(index .IPAM.Config 0).Subnet}}' "$(network)" 2> /dev/null; }

# ---- boot

boot() {
    local kind=full wanted='' topology='' hosts=() suites=() volumes=() capabilities suite artifacts directory disk_size='' lean=''
    while [ $# -gt 0 ]; do
        case $1 in
            --subnet) wanted=${2:?--subnet needs A.B.C.0/24}; shift ;;
            --image) kind=${2:?--image needs full or bare}; shift ;;
            --topology) topology=${2:?--topology needs a name}; shift ;;
            --disk) disk_size=${2:?--disk needs a size, as in 2G}; shift ;;
            --volume) volumes+=(-v "${2:?--volume needs FROM:TO}"); shift ;;
            --lean) lean=yes ;;
            --*) die "unknown option for boot: $1. See: lab help" ;;
            *=*.*.*.*) hosts+=("$1") ;;
            *) die "expected HOST=ADDRESS or HOST=ADDRESS@SUITE, not: $1" ;;
        esac
        shift
    done
    case $kind in full | bare) ;; *) die "--image must be full or bare, not: $kind" ;; esac
    need_engine
    [ -n "$official" ] || artifacts=$(artifacts_dir)
    make_network "$wanted"
    if [ -n "$topology" ]; then
        mapfile -t -O ${#hosts[@]} hosts < <(topology_hosts "$topology" "$(subnet)")
    fi
    [ ${#hosts[@]} -gt 0 ] || die "boot needs HOST=ADDRESS ... or --topology eight"
    # Bare hosts run Debian 12, like full ones.
    kind=${kind/bare/bookworm}
    mapfile -t suites < <(printf '%s\n' "${hosts[@]}" | sed -n 's/.*@//p' | sort -u)
    for suite in "$kind" "${suites[@]}"; do
        [ -z "$extras_declared" ] || is_among "$suite" "full $extras" || die "a host needs the image $suite. Add it to --with"
    done
    in_parallel make_image "$kind" "${suites[@]}" || exit 1
    raise_inotify_limit

    directory=$(lab_dir)
    mkdir -p "$directory"
    [ -s "$directory/id_ed25519" ] || ssh-keygen -q -t ed25519 -N '' -C "kuboard-ha lab $lab" -f "$directory/id_ed25519"

    [ -z "$lean" ] || write_lean_settings "$directory/lean"
    [ -n "$official" ] || start_mirror "$artifacts"
    mapfile -t capabilities < <(capability_options)
    local started=$SECONDS
    host_boot() {
        local address=${1#*=} suite=$kind
        case $address in *@*) suite=${address#*@} ;; esac
        start_host "$(image_of "$suite" "$(hosts_key)")" "${1%%=*}" "${address%@*}"
    }
    in_parallel host_boot "${hosts[@]}" || die "some hosts did not start; see above"
    write_access
    in_parallel host_wait "${hosts[@]%%=*}" || exit 1
    say "lab $lab: ${#hosts[@]} hosts are up after $((SECONDS - started)) s. Log in with: ssh -F $directory/ssh_config HOST"
}

# The systemd of each host needs about five inotify instances of the kernel. They count for this machine's root user, for all hosts
# together. With the usual limit of 128, about twenty hosts boot and further ones do not.
raise_inotify_limit() {
    local setting=fs.inotify.max_user_instances enough=1024 now
    now=$(cat "/proc/sys/${setting//.//}")
    [ "$now" -lt "$enough" ] || return 0
    say "raising $setting on this machine from $now to $enough until it boots again"
    as_root sysctl -q -w "$setting=$enough" || say "cannot raise $setting; more than twenty hosts may not boot"
}

# write_lean_settings FOLDER: settings of systemd for hosts that share few cores. FOLDER becomes their /usr/local/lib/systemd.
write_lean_settings() {
    local name
    mkdir -p "$1/system.conf.d" "$1/system-generators"
    cp "$lab_source/host/lean.conf" "$1/system.conf.d/"
    # An empty file masks a generator. Each would run at every reload, and a container has no use for these.
    for name in cryptsetup debug getty gpt-auto hibernate-resume integritysetup rc-local run system-update sysv veritysetup; do
        : > "$1/system-generators/systemd-$name-generator"
    done
}

make_network() {
    local existing
    if existing=$(subnet); then
        [ -z "$1" ] || [ "$1" = "$existing" ] || die "lab $lab has subnet $existing; run lab down --lab $lab first"
        return 0
    fi
    local wanted=${1:-$default_subnet}
    case $wanted in *.*.*.0/24) ;; *) die "the subnet must have the form A.B.C.0/24, not: $wanted" ;; esac
    docker network create --driver bridge --subnet "$wanted" --gateway "$(address "$wanted" 1)" \
        --label "kuboard-ha.lab=$lab" "$(network)" > /dev/null ||
        die "cannot create the network $wanted. If it is in use, choose another one with --subnet A.B.C.0/24 (make demo: SUBNET=)"
}

# start_mirror DIRECTORY: the mirror serves it at address number 2.
start_mirror() {
    local name artifacts=$1
    name=$(container mirror)
    make_image mirror
    if exists "$name"; then
        # A mirror serves only the artefacts of the time when it was created.
        [ "$(docker container inspect -f '{{index .Config.Labels "kuboard-ha.lab.artifacts"}}' "$name")" != "$artifacts" ] || {
            is_running "$name" || docker start "$name" > /dev/null
            return 0
        }
        docker rm -f "$name" > /dev/null
    fi
    docker run -d --name "$name" --label "kuboard-ha.lab=$lab" --label "kuboard-ha.lab.artifacts=$artifacts" \
        --network "$(network)" --ip "$(address "$(subnet)" 2)" --network-alias mirror --memory 128m \
        -v "$artifacts:/artifacts:ro" "$(image_of mirror "$(mirror_key)")" :80 /artifacts > /dev/null ||
        die "the mirror does not start"
}

# --privileged would fail on machines without CAP_SYS_RESOURCE. With CAP_SYS_TIME, a host could change this machine's clock.
capability_options() {
    local held=ffffffff process
    # For Docker after 20.10, ALL means the engine's own capabilities, and it refuses to drop any other.
    if is_at_least "$(docker version -f '{{.Server.Version}}')" 23 && process=$(cat /var/run/docker.pid 2> /dev/null); then
        held=$(awk '/^CapEff:/ { print $2 }' "/proc/$process/status" 2> /dev/null) || held=ffffffff
    fi

    echo --cap-add=ALL
    [ $((0x$held >> 24 & 1)) = 0 ] || echo --cap-drop=SYS_RESOURCE
    [ $((0x$held >> 25 & 1)) = 0 ] || echo --cap-drop=SYS_TIME
}

# start_host IMAGE HOST ADDRESS
start_host() {
    local name
    name=$(container "$2")
    case $2 in '' | mirror | *[!a-z0-9-]*) die "invalid host name: $2" ;; esac
    if exists "$name"; then
        is_running "$name" || docker start "$name" > /dev/null
        return
    fi
    local disk=()
    if [ -n "$disk_size" ]; then
        make_disk "$2" "$disk_size"
        disk=(-v "$(disk_of "$2"):/disk" -v "$lab_source/host/on-disk:/on-disk:ro")
    fi
    docker run -d --name "$name" --hostname "$2" --label "kuboard-ha.lab=$lab" --label "kuboard-ha.lab.host=$2=$3" \
        --network "$(network)" --ip "$3" --memory "$(memory_limit)" \
        "${capabilities[@]}" \
        --security-opt seccomp=unconfined --security-opt apparmor=unconfined --security-opt systempaths=unconfined \
        --cgroupns=private --tmpfs /run --tmpfs /run/lock --tmpfs /tmp -v /var/lib/docker -v /var/lib/containerd \
        -e container=docker -e LAB_KEY="$(cat "$(lab_dir)/id_ed25519.pub")" --stop-signal SIGRTMIN+3 \
        ${lean:+-v "$(lab_dir)/lean:/usr/local/lib/systemd:ro"} "${volumes[@]}" "${disk[@]}" "$1" ${disk:+/on-disk} > /dev/null ||
        die "$2 does not start"
}

# ---- disks: a file system of limited size for each host, so that it can be full without filling this machine's disk

disk_of() { printf '%s/disks/%s' "$(lab_dir)" "$1"; }

# make_disk HOST SIZE: creates an empty disk and mounts it on this machine. It survives a power failure of the host.
make_disk() {
    local mount
    mount=$(disk_of "$1")
    drop_disk "$1"
    mkdir -p "$mount"
    truncate -s "$2" "$mount.ext4"
    as_root mkfs.ext4 -q -m 0 -O ^has_journal "$mount.ext4" || die "cannot create a file system for $1"
    as_root mount -o loop "$mount.ext4" "$mount" || die "cannot mount a disk for $1: this machine has no free loop device"
}

drop_disk() {
    local mount
    mount=$(disk_of "$1")
    ! mountpoint -q "$mount" || as_root umount "$mount" || as_root umount -l "$mount"
    rm -rf "$mount" "$mount.ext4"
}

# Eight hosts must fit, with some memory left for compilers and tests.
memory_limit() {
    local tenth
    tenth=$(awk '/^MemTotal:/ { print int($2 / 1024 / 10) }' /proc/meminfo)
    # The real Kuboard needs more than the stand-in.
    if [ "$tenth" -gt 2560 ] || [ -n "$official" ]; then tenth=2560; fi
    if [ "$tenth" -lt 768 ]; then tenth=768; fi
    printf '%sm' "$tenth"
}

# lab_hosts: prints HOST=ADDRESS for each host that exists, running or not.
lab_hosts() {
    docker ps -a --filter "label=kuboard-ha.lab=$lab" --filter label=kuboard-ha.lab.host --format '{{.Label "kuboard-ha.lab.host"}}' | sort
}

# write_access: writes the files hosts, ssh_config and known_hosts. Host keys are read through Docker, so that even the first
# connection is verified.
write_access() {
    local directory host name address
    directory=$(lab_dir)
    lab_hosts > "$directory/hosts.new"
    : > "$directory/ssh_config.new"
    mkdir -p "$directory/keys"
    while IFS='=' read -r name address; do
        printf 'Host %s %s %s\n    HostName %s\n' "$name" "$(container "$name")" "$address" "$address" >> "$directory/ssh_config.new"
        fetch_host_keys "$name" "$address" > "$directory/keys/$name" &
    done < "$directory/hosts.new"
    cat >> "$directory/ssh_config.new" <<CONF
Host *
    User root
    IdentityFile "$directory/id_ed25519"
    IdentitiesOnly yes
    UserKnownHostsFile "$directory/known_hosts"
    StrictHostKeyChecking yes
    LogLevel ERROR
    # The default key exchange needs 0.1 s of CPU time, and tests log in thousands of times.
    KexAlgorithms curve25519-sha256
CONF
    wait
    while IFS='=' read -r name address; do
        cat "$directory/keys/$name"
    done < "$directory/hosts.new" > "$directory/known_hosts.new"
    rm -rf "$directory/keys"
    for host in hosts ssh_config known_hosts; do
        mv "$directory/$host.new" "$directory/$host"
    done
    if [ -n "${SUDO_UID:-}" ]; then chown -R "$SUDO_UID:${SUDO_GID:-}" "$directory"; fi
}

# fetch_host_keys HOST ADDRESS: prints the known_hosts lines of a host. Waits for the keys if it boots for the first time.
fetch_host_keys() {
    local name type
    name=$(container "$1")
    {
        docker exec "$name" timeout 30 sh -c 'until [ -s /etc/ssh/ssh_host_ecdsa_key.pub ]; do sleep 0.05; done
            cat /etc/ssh/ssh_host_ed25519_key.pub /etc/ssh/ssh_host_ecdsa_key.pub' 2> /dev/null ||
            # The host is stopped or paused, but its disk can still be read.
            for type in ed25519 ecdsa; do
                docker cp "$name:/etc/ssh/ssh_host_${type}_key.pub" - 2> /dev/null | tar -xO
            done
    } | cut -d' ' -f1,2 | sed "s/^/$2,$1,$name /"
}

# A host answers when root can log in and systemd has finished booting. The boot of a host with a removed etcd member never finishes.
answers() {
    ssh -n -F "$(lab_dir)/ssh_config" -o BatchMode=yes -o ConnectTimeout=2 "$1" 'timeout 60 systemctl is-system-running --wait > /dev/null; test ! -e /run/nologin' \
        > /dev/null 2>&1
}

# ---- actions of a person or a test on hosts

each_host() {
    local action=$1 host
    shift
    [ $# -gt 0 ] || die "no host given. List the hosts with: lab list"
    need_engine
    for host in "$@"; do
        exists "$(container "$host")" || die "lab $lab has no host $host. List the hosts with: lab list"
    done
    in_parallel "$action" "$@"
}

# in_parallel ACTION HOST...: runs ACTION for all hosts in parallel; false if one fails.
in_parallel() {
    local action=$1 host jobs=() job failed=0
    shift
    for host in "$@"; do
        "$action" "$host" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do
        wait "$job" || failed=1
    done
    return $failed
}

host_kill() { docker kill "$(container "$1")" > /dev/null; }
host_start() { docker start "$(container "$1")" > /dev/null; }
host_stop() { docker stop -t 60 "$(container "$1")" > /dev/null; }
# Docker cannot always freeze a host at once if many processes start and end there.
host_pause() { until_true 10 docker pause "$(container "$1")" > /dev/null; }
host_unpause() { docker unpause "$(container "$1")" > /dev/null; }
host_rm() { docker rm -f -v "$(container "$1")" > /dev/null && drop_disk "$1"; }
host_wait() { until_true 180 answers "$1" || die "$1 does not accept SSH after 180 s; see: docker logs $(container "$1")"; }

# Fills the disk to its last block, and frees it again.
# shellcheck disable=SC2016  # expanded by the shell of the host
host_fill() { on_disk "$1" 'fallocate -l "$(df -B1 --output=avail /disk | tail -n 1)" /disk/full 2> /dev/null; cat /dev/zero > /disk/fuller 2> /dev/null; true'; }
host_free() { on_disk "$1" 'rm -f /disk/full /disk/fuller'; }

on_disk() {
    docker exec "$(container "$1")" sh -c "mountpoint -q /disk || exit 9; $2" ||
        die "$1 is not running or has no separate disk. Boot it with --disk 2G"
}

# Unplugs this machine's end of the host's virtual cable. The host's own end loses its link and keeps its name, address and routes.
host_cut() { as_root ip link set "$(wire "$1")" down; }
host_mend() { as_root ip link set "$(wire "$1")" up; }

wire() {
    local process index
    process=$(docker container inspect -f '{{.State.Pid}}' "$(container "$1")")
    [ "$process" != 0 ] || die "$1 is not running. Boot it with: lab start $1"
    index=$(as_root cat "/proc/$process/root/sys/class/net/eth0/iflink")
    ip -o link | awk -F'[:@ ]+' -v index_="$index" '$1 == index_ { print $2 }'
}

run_on_host() {
    local host=${1:?no host given. List the hosts with: lab list}
    shift
    docker exec -i "$(container "$host")" "$@"
}

host_kubeadm() {
    run_on_host "$1" bash -c "$(cat "$lab_source/host/kubeadm-node")" kubeadm-node "$(address "$(subnet)" 2)" "$etcd_next_version" < /dev/null ||
        die "Kubernetes does not start on $1. Read /root/kubeadm.log there"
}

log_in() {
    local host=${1:?no host given. List the hosts with: lab list}
    shift
    exec ssh -F "$(lab_dir)/ssh_config" "$host" "$@"
}

list() {
    need_engine
    docker ps -a --filter label=kuboard-ha.lab.host ${chosen:+--filter "label=kuboard-ha.lab=$chosen"} \
        --format '{{.Label "kuboard-ha.lab"}}\t{{.Label "kuboard-ha.lab.host"}}\t{{.Status}}' | tr '=' '\t' | sort | expand -t 20
}

# ---- removal

# down NAME [--images]: removes one lab. With an empty NAME: all labs and the images.
down() {
    local images=
    case ${2:-} in
        '') [ -n "$1" ] || images=yes ;;
        --images) images=yes ;;
        *) die "unknown option for down: $2. See: lab help" ;;
    esac
    if ! type -P docker > /dev/null || ! engine_answers; then
        say "Docker does not answer, so there is nothing to remove"
        return 0
    fi
    local filter=label=kuboard-ha.lab${1:+=$1} ids
    mapfile -t ids < <(docker ps -aq --filter "$filter")
    [ ${#ids[@]} -eq 0 ] || docker rm -f -v "${ids[@]}" > /dev/null
    mapfile -t ids < <(docker network ls -q --filter "$filter")
    # Docker can miscount the containers of a network, and then keeps it until the engine restarts.
    [ ${#ids[@]} -eq 0 ] || docker network rm "${ids[@]}" > /dev/null || say "the network stays; the next lab of this name uses it again"
    local mount
    for mount in "$labs/${1:-*}"/disks/*; do
        ! mountpoint -q "$mount" || as_root umount "$mount" || as_root umount -l "$mount"
    done
    rm -rf "${labs:?}${1:+/$1}"
    if [ -n "$images" ]; then
        # Without force, Docker keeps images that another lab still uses.
        mapfile -t ids < <(docker image ls -q --filter label=kuboard-ha.lab.image | sort -u)
        [ ${#ids[@]} -eq 0 ] || docker image rm "${ids[@]}" > /dev/null 2>&1 || true
    fi
    say "removed ${1:-all labs}"
}
