# shellcheck shell=bash
# Finds out whether this machine can run the demo. Installs nothing. Sourced by ../lab.

use_a_vm='Run the demo in a virtual machine with Debian 12 or 13.'

# Each group of checks relies on the one before it.
preflight() {
    local problems=()
    check_system
    refuse_if_problems

    check_root
    check_rust
    check_memory
    check_mode
    refuse_if_problems

    check_kernel
    check_engine
    check_subnet
    check_disk
    refuse_if_problems

    check_packages
    check_downloads
    refuse_if_problems
}

# problem CAUSE REMEDY
problem() { problems+=("$(printf '%s\n' "$@" | wrapped | sed '1s/^/- /; 2,$s/^/  /')"); }

wrapped() { fold -s -w 78 | sed 's/ *$//'; }

refuse_if_problems() {
    [ ${#problems[@]} -gt 0 ] || return 0
    say "the demo cannot start. Nothing was installed."
    printf '\n%s\n' "${problems[@]}" >&2
    exit 1
}

check_system() {
    local name version oldest=0
    if [ "$(uname -s)" != Linux ] || ! command -v apt-get > /dev/null; then
        problem "This system is not Debian or Ubuntu." "$use_a_vm"
        return
    fi

    name=$(os_release PRETTY_NAME)
    version=$(os_release VERSION_ID)
    case $(os_release ID) in
        debian) oldest=12 ;;
        ubuntu) oldest=22.04 ;;
        *) say "the demo is made for Debian and Ubuntu, and may fail on $name" ;;
    esac
    # Debian testing has no version.
    is_at_least "${version:-$oldest}" "$oldest" || problem "$name is too old: the demo needs $oldest or later." "$use_a_vm"
    is_among "$(architecture)" 'amd64 arm64' ||
        problem "The architecture is $(architecture)." "Run the demo on an amd64 or arm64 machine."
}

# Also asks for the password of sudo, before jobs in the background need it.
check_root() {
    [ "$(id -u)" = 0 ] || sudo true 2> /dev/null ||
        problem "The demo needs root, and $(id -un) cannot use sudo." "Run it as root, or in a terminal as a user who has sudo."
}

check_rust() {
    local needed found remedy='Install it from https://rustup.rs, or run: rustup update stable'
    needed=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' "$repository/Cargo.toml")
    [ -z "${SUDO_USER:-}" ] || remedy="If $SUDO_USER has it, run make demo without sudo. Otherwise see https://rustup.rs"

    if ! command -v cargo > /dev/null || ! found=$(rustc --version 2> /dev/null | cut -d' ' -f2); then
        problem "The demo needs Rust $needed or later, and finds none in PATH." "$remedy"
    elif ! is_at_least "$found" "$needed"; then
        problem "The demo needs Rust $needed or later, and finds $found." "$remedy"
    fi
}

check_memory() {
    local mib file limit
    mib=$(awk '/^MemTotal:/ { print int($2 / 1024) }' /proc/meminfo)
    # In a container, /proc/meminfo describes the machine around it.
    for file in /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes; do
        limit=$(grep -sxE '[0-9]+' "$file") || continue
        mib=$((limit / 1048576 < mib ? limit / 1048576 : mib))
    done

    # The kernel keeps a part of 4 GiB for itself.
    [ "$mib" -ge 3500 ] || problem "This machine has $mib MiB of memory." "Give it at least 4 GiB, better 8 GiB."
}

# The two modes have different versions of etcd, and different images with one name.
check_mode() {
    local remove='To switch, first remove it with its data, while Docker runs: make demo-down'
    [ -e "$(lab_dir)/hosts" ] || return 0

    if [ -e "$(lab_dir)/official" ]; then
        [ -n "$official" ] || problem "The existing demo was built with OFFICIAL=1." "To continue it: make demo OFFICIAL=1" "$remove"
    else
        [ -z "$official" ] || problem "The existing demo was built without OFFICIAL=1." "To continue it: make demo" "$remove"
    fi
}

check_kernel() {
    if ! as_root unshare --mount --net --pid --cgroup --fork --mount-proc true 2> /dev/null; then
        problem "Even root cannot create namespaces here, as in an unprivileged container or in WSL 1." "$use_a_vm"
    elif ! grep -qE '^[^ ]+ [^ ]+ cgroup2? rw' /proc/mounts; then
        problem "No writable cgroup file system is mounted, so Docker cannot start containers." "$use_a_vm"
    fi
}

# kuboard-ha connects to the addresses of the containers, and these mount folders of this machine.
check_engine() {
    local needs="The demo needs a Docker engine that runs as root on this machine." client endpoint
    client=$(type -P docker) || return 0
    endpoint=${DOCKER_HOST:-$("$client" context inspect -f '{{.Endpoints.docker.Host}}' 2> /dev/null || true)}

    case "$client $(readlink -f "$client") $("$client" --version 2>&1)" in
        *[Pp]odman*) problem "The command docker is Podman. $needs" "Remove it: sudo apt-get remove podman-docker"; return ;;
        /snap/*) problem "Docker is a snap, which cannot read the lab's cache." "Replace it with the package docker.io, or use another machine."; return ;;
    esac
    case $endpoint in
        '' | unix:///var/run/docker.sock | unix:///run/docker.sock) ;;
        *) problem "Docker uses the engine at $endpoint. $needs" "Run: unset DOCKER_HOST; docker context use default"; return ;;
    esac
    case "$client $(docker info -f '{{.OperatingSystem}} {{.SecurityOptions}}' 2> /dev/null)" in
        *'Docker Desktop'* | /mnt/?/*) problem "The command docker belongs to Docker Desktop. $needs" "$use_a_vm" ;;
        *name=rootless* | *name=userns*) problem "Docker is rootless or has userns-remap. $needs" "$use_a_vm" ;;
    esac
}

# A wider route, such as 10.0.0.0/8, is no obstacle: the lab's route takes precedence.
check_subnet() {
    local a b c device
    ! subnet > /dev/null || return 0
    # Docker's bridge outlives a stopped engine.
    engine_answers || [ ! -e "$(lab_dir)/hosts" ] || return 0

    if [[ ! $demo_subnet =~ ^([0-9]{1,3}\.){3}0/24$ ]]; then
        problem "SUBNET is $demo_subnet." "Use the form A.B.C.0/24."
        return
    fi

    # iproute2 may be missing. The kernel prints addresses in hexadecimal, last byte first.
    IFS=. read -r a b c _ <<< "$demo_subnet"
    device=$(awk -v net="$(printf '%02X' "$c" "$b" "$a")" 'substr($2, 3) == net { print $1; exit }' /proc/net/route)
    [ -z "$device" ] || problem "The subnet $demo_subnet is in use on $device." "Choose a free one, as in: make demo SUBNET=192.168.216.0/24"
}

# The cache, cargo and Docker need 2 GiB each. Files of an earlier attempt count as free.
check_disk() {
    local folder used mount free
    local -A needed=()
    [ ! -e "$(lab_dir)/inventory.yaml" ] || return 0

    for folder in "$cache" "$cargo_target" "$(docker info -f '{{.DockerRootDir}}' 2> /dev/null | grep / || echo /var/lib/docker)"; do
        used=0
        if [ "$folder" = "$cache" ] || [ "$folder" = "$cargo_target" ]; then
            used=$(du -smx "$folder" 2> /dev/null | cut -f1) || true
        fi
        until [ -e "$folder" ]; do folder=$(dirname "$folder"); done
        mount=$(df --output=target "$folder" | tail -n 1)
        needed[$mount]=$((${needed[$mount]:-0} + (used < 2048 ? 2048 - used : 0)))
    done

    for mount in "${!needed[@]}"; do
        free=$(($(df -m --output=avail "$mount" | tail -n 1)))
        [ "$free" -ge "${needed[$mount]}" ] ||
            problem "$mount has $free MiB free, and the demo needs ${needed[$mount]} MiB there." "Free some space, or enlarge the disk."
    done
}

check_packages() {
    local missing output remedy='Repair the sources in /etc/apt.'
    mapfile -t missing < <(missing_packages "$(needed_packages)")
    # An interrupted installation has passed this check, and apt refuses to plan before it is finished.
    if [ ${#missing[@]} -eq 0 ] || [ -f "$cache/installing" ]; then return 0; fi
    [ "$(os_release ID)" != ubuntu ] || remedy="$remedy They must include universe: sudo add-apt-repository universe"

    say "checking that apt has the missing packages"
    output=$({ as_root apt-get update && as_root apt-get install --simulate --no-install-recommends --no-remove "${missing[@]}"; } 2>&1) ||
        problem "apt-get cannot install ${missing[*]}:" "$(tail -n 4 <<< "$output")" "$remedy"
    apt_is_checked=yes
}

# `up` checks the official sources itself, because the inventory may name others.
check_downloads() {
    command -v curl > /dev/null || return 0

    # On Debian, this is the machine's own mirror.
    if [ "$(os_release ID)" != debian ] && [ ! -d "$(result_of host-full "$(hosts_key)")" ]; then
        is_served "$(debian_mirror)/dists/bookworm/InRelease" || problem "Debian's archive does not answer, and the lab hosts run Debian." \
            "Name a mirror, as in:" "make demo DEBIAN_MIRROR=http://mirrors.aliyun.com/debian"
    fi
    if [ -z "$official" ] && [ ! -d "$(artifact result_of etcd)" ]; then
        is_served "$(go_proxy)/go.etcd.io/etcd/server/v3/@v/v$etcd_version.mod" || problem "The Go module proxy does not serve etcd." \
            "Name another one. In mainland China:" "make demo GOPROXY=https://goproxy.cn"
    fi
}

is_served() { curl -fsL --netrc-optional --max-time 20 -o /dev/null "$1"; }
