# shellcheck shell=bash
# `lab prepare`: packages, Docker, images and artefacts. The result of a recipe is cached under a key of everything that it depends
# on. Sourced by ../lab.

etcd_version=3.5.6
# For upgrades. Only the tests build them.
etcd_later_version=3.5.33
etcd_next_version=3.6.14
questdb_version=6.6.1
questdb_jar_digest=1d59a0ac00ee1aaf77567b774dd447b9aa89625bef608132e7aca85407950fcd
kuboard_tag=v3.5.2.9
# Only the tests build it. Newer releases take longer to build.
kubernetes_version=1.17.17
kubeadm_version=1.34.3
tofu_version=1.11.5
# Only the tests build it.
s3_version=1.0.14
# That of Debian 12. Only the tests pack it.
docker_version=20.10.24

extra_artifacts='etcd-3.5 etcd-3.6 kubernetes kubeadm tofu s3 docker'
extra_images='bookworm bullseye trixie'
all_extras="$extra_artifacts $extra_images chromium"

prepare() {
    local for_tests='' only_packages='' option
    for option in "$@"; do
        case $option in
            --tests) for_tests=yes ;;
            --packages) only_packages=yes ;;
            *) die "unknown option for prepare: $option. Use --with, --tests or --packages" ;;
        esac
    done
    [ -z "$for_tests" ] || [ -n "$extras_declared" ] || extras=$all_extras

    [ "$(uname -s)" = Linux ] || die "the lab needs Linux. On another system, run it in a virtual machine"
    command -v apt-get > /dev/null || die "the lab needs Debian or Ubuntu. On another system, run it in a virtual machine"
    install_packages "$(needed_packages)${for_tests:+$test_packages}"
    [ -z "$only_packages" ] || return 0
    ! is_among chromium "$extras" || install_packages "$browser_packages"
    start_engine

    # In parallel, because one waits for the network and the other for the processor.
    in_parallel call make_host_images make_artifacts || exit 1
    say "ready"
}

# ---- extras

# declare_extras A,B
declare_extras() {
    local extra
    extras_declared=yes
    for extra in ${1//,/ }; do
        is_among "$extra" "$all_extras" || die "unknown extra: $extra. Choose from: $all_extras"
        extras="$extras $extra"
    done
}

# extras_among LIST: prints the extras of this lab that are in LIST, in its order.
extras_among() {
    local extra
    for extra in $1; do
        ! is_among "$extra" "$extras" || printf '%s\n' "$extra"
    done
}

# ---- the cache

# key FILE|WORD...: prints one hash of the contents of all files and of all words.
key() {
    local part
    for part in "$@"; do
        if [ -f "$part" ]; then cat "$part"; else printf '%s\n' "$part"; fi
    done | sha256sum | cut -c 1-12
}

in_folder() { (cd "$1" && shift && "$@"); }

# cached NAME KEY COMMAND...: runs COMMAND in an empty directory unless its result is cached, and prints the directory of the result.
# COMMAND is a recipe with its arguments. The argument OUT is replaced by the directory that the recipe must fill.
cached() {
    local result=$cache/$1-$2 name=$1 log=$cache/$1.log
    shift 2
    if [ ! -d "$result" ]; then
        mkdir -p "$cache"
        exec 9> "$cache/$name.lock"
        flock -n 9 || { say "waiting for another build of $name"; flock 9; }
    fi

    if [ ! -d "$result" ]; then
        local work=$cache/work-$name started=$SECONDS word arguments=()
        as_root rm -rf "$work"
        mkdir -p "$work/run" "$work/out"
        for word in "$@"; do
            [ "$word" != OUT ] || word=$work/out
            arguments+=("$word")
        done
        logged "building $name" "$log" in_folder "$work/run" "${arguments[@]}" ||
            die "cannot build $name (log: $log). Correct the error in the log and run the same command again"
        mv "$work/out" "$result"
        # Delete results that were not used for two weeks. Another checkout may still use newer ones.
        find "$cache" -maxdepth 1 -type d -name '*-????????????' -mtime +14 -exec rm -rf {} +
        as_root rm -rf "$work"
        say "built $name in $((SECONDS - started)) s"
    fi

    exec 9>&-
    touch "$result"
    printf '%s\n' "$result"
}

# ---- images

hosts_key() { key "$lab_source/recipes/host-image" "$lab_source/host/lab-init" "$(architecture)"; }
mirror_key() { key "$lab_source"/recipes/{mirror,go.sh} "$lab_source"/mirror/* "$(architecture)"; }
image_of() { printf 'kuboard-ha-lab:%s-%s' "$1" "$2"; }

make_host_images() {
    # shellcheck disable=SC2046  # a list
    in_parallel make_image full $(extras_among "$extra_images")
}

build_host_disk() { as_root "$lab_source/recipes/host-image" "$1" "$lab_source" "$2" "$(debian_mirror)"; }

# make_image KIND: mirror, or a host (full, bookworm, bullseye, trixie). `lab boot` builds the images that `lab prepare` did not.
make_image() {
    local key disk start='CMD ["/lab-init"]'
    mkdir -p "$cache"
    exec 8> "$cache/lock-$1"
    flock 8
    if [ "$1" = mirror ]; then
        start='ENTRYPOINT ["/mirror"]'
        key=$(mirror_key)
        disk=$(cached mirror "$key" with_go "$lab_source/recipes/mirror" OUT "$lab_source") || exit 1
    else
        key=$(hosts_key)
        disk=$(cached "host-$1" "$key" build_host_disk OUT "$1") || exit 1
    fi
    import "$(image_of "$1" "$key")" "$disk/disk.tar" "$start"
    exec 8>&-
}

# import IMAGE TAR CHANGE
import() {
    ! docker image inspect "$1" > /dev/null 2>&1 || return 0
    say "importing $1"
    docker import -c "$3" -c 'LABEL kuboard-ha.lab.image=yes' - "$1" < "$2" > /dev/null ||
        die "docker import of $2 failed; is the disk full? (df -h /var/lib/docker)"
}

# ---- artefacts

# rt exists only for amd64.
questdb_flavour() {
    if [ "$(architecture)" = amd64 ]; then echo rt; else echo no-jre; fi
}

# with_host_disk COMMAND...: adds the archive of the full host image as the last argument.
with_host_disk() {
    local disk
    disk=$(cached host-full "$(hosts_key)" build_host_disk OUT full) || return
    "$@" "$disk/disk.tar"
}

# artifact ACTION ARTEFACT: calls ACTION with the arguments of `cached` for this artefact.
artifact() {
    local action=$1 name=$2 recipe=$2 runner=with_go sources=() arguments=() version arch
    arch=$(architecture)
    case $name in
        etcd) version=$etcd_version ;;
        etcd-3.5) recipe=etcd version=$etcd_later_version ;;
        etcd-3.6) recipe=etcd version=$etcd_next_version ;;
        questdb) version=$questdb_version runner=with_host_disk arguments=("$(questdb_flavour)" "$questdb_jar_digest") ;;
        standin) version=$kuboard_tag sources=("$lab_source"/standin/*.{mod,go}) ;;
        kubernetes) recipe=kube-apiserver version=$kubernetes_version sources=("$lab_source/kubernetes/main.go") ;;
        kubeadm)
            recipe=conda version=$kubeadm_version runner=command
            arguments=(kubeadm 'kubernetes-server kubernetes-node kubernetes-client')
            arguments+=('kubeadm kubelet kubectl kube-apiserver kube-controller-manager kube-proxy kube-scheduler') ;;
        tofu) recipe=conda version=$tofu_version runner=command arguments=(tofu opentofu tofu) ;;
        s3) version=$s3_version ;;
        docker) version=$docker_version runner=with_host_disk ;;
    esac

    recipe=$lab_source/recipes/$recipe
    arguments=("$version" "$arch" "${arguments[@]}")
    "$action" "$name" "$(key "$recipe" "$lab_source/recipes/go.sh" "${sources[@]}" "${arguments[@]}")" \
        "$runner" "$recipe" OUT "${arguments[@]}" ${sources:+"$lab_source"}
}

result_of() { printf '%s/%s-%s' "$cache" "$1" "$2"; }

# One after another, because Go builds that run side by side compile their common packages twice.
make_artifacts() {
    local name
    [ -z "$official" ] || return 0
    for name in etcd standin questdb; do artifact cached "$name" > /dev/null; done
    make_image mirror
    for name in $(extras_among "$extra_artifacts"); do artifact cached "$name" > /dev/null; done
}

# artifacts_dir: prints the directory that the mirror serves: hard links to the results of the recipes, and SHA256SUMS. Without --with,
# it has all extras that are built.
artifacts_dir() {
    local name result results=() directory
    for name in etcd standin questdb $(extras_among "$extra_artifacts"); do
        result=$(artifact result_of "$name")
        [ -d "$result" ] || die "$name is not built. Run: lab prepare${extras:+ --with $(tr ' ' , <<< "${extras# }")}"
        results+=("$result")
    done
    if [ -z "$extras_declared" ]; then
        for name in $extra_artifacts; do
            result=$(artifact result_of "$name")
            [ ! -d "$result" ] || results+=("$result")
        done
    fi

    directory=$cache/artifacts-$(key "${results[@]}")
    { flock 9 && gather_artifacts "$directory" "${results[@]}"; } 9> "$cache/artifacts.lock" ||
        die "cannot create $directory; is the disk full?"
    touch "$directory" "${results[@]}"
    printf '%s' "$directory"
}

# gather_artifacts DIRECTORY RESULT...
gather_artifacts() {
    local directory=$1 work=$cache/work-artifacts result
    shift
    [ ! -d "$directory" ] || return 0

    rm -rf "$work"
    mkdir "$work" || return
    for result in "$@"; do
        ln "$result"/* "$work/" || return
    done
    (cd "$work" && sha256sum -- *.tar.gz > SHA256SUMS && chmod 0644 ./*) && mv "$work" "$directory"
}

clean() {
    as_root rm -rf "$cache"
    say "emptied $cache. Packages that the lab may have installed are still there: $(package_names | paste -sd ' ')"
}
