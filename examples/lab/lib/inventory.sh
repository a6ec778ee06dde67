# shellcheck shell=bash
# Topologies, and an inventory for each. Sourced by ../lab.

# topology_numbers TOPOLOGY: prints HOST=NUMBER. NUMBER is the last part of the address, as in the manual for hosts that it has.
topology_numbers() {
    case $1 in
        eight) echo "etcd1=11 etcd2=12 etcd3=13 questdb=16 lb-1=18 lb-2=19 kuboard-1=21 kuboard-2=22" ;;
        six) echo "etcd1=11 etcd2=12 etcd3=13 questdb=16 kuboard-1=21 kuboard-2=22" ;;
        three) echo "node-1=11 node-2=12 node-3=13" ;;
        one) echo "node-1=11" ;;
        five) echo "etcd1=11 etcd2=12 etcd3=13 etcd4=14 etcd5=15 questdb=16 kuboard-1=21 kuboard-2=22" ;;
        *) die "unknown topology: $1. Choose one of: eight six three one five" ;;
    esac
}

# topology_hosts TOPOLOGY SUBNET: prints one HOST=ADDRESS per line.
topology_hosts() {
    local host
    for host in $(topology_numbers "$1"); do
        printf '%s=%s\n' "${host%%=*}" "$(address "$2" "${host#*=}")"
    done
}

# own_image IMAGE: saves an image of the local Docker in the folder of the lab, and prints its lines of the inventory.
own_image() {
    local image=$1 archive
    archive=$(lab_dir)/kuboard-image.tar.gz
    need_engine
    if [ "$image" = slow-standin ]; then
        # Not `docker load`, which would take the name of the real image.
        image=kuboard-ha-lab/slow-standin:$kuboard_tag
        docker rmi "$image" > /dev/null 2>&1 || true
        tar -xzOf "$(artifacts_dir)/kuboard-standin-$kuboard_tag.tar.gz" layer.tar | docker import -c 'ENTRYPOINT ["/kuboard-standin"]' \
            -c 'ENV PATH=/bin STANDIN_REAL_TIMING=true' -c 'LABEL kuboard-ha.lab.image=yes' - "$image" > /dev/null
    fi
    case ${image##*/} in *@*) die "$image: docker save drops the digest. Use NAME:TAG" ;; *:*) ;; *) die "$image has no tag. Use NAME:TAG" ;; esac
    docker image inspect "$image" > /dev/null 2>&1 || die "the local Docker has no image $image. Run: docker pull $image"
    mkdir -p "$(lab_dir)"
    docker save "$image" | gzip -1 -n > "$archive" || die "cannot save $image to $archive; is the disk full?"
    printf '  image: %s\n  image_archive:\n    url: %s\n    sha256: { %s: %s }\n' "$image" "$archive" "$(architecture)" "$(digest_of "$archive")"
}

# The next three functions print the settings for the lab's own artefacts, with the variables of `inventory`.
etcd_from_mirror() {
    local later next
    later=$(served_digest "etcd-v$etcd_later_version-linux-$arch.tar.gz")
    next=$(served_digest "etcd-v$etcd_next_version-linux-$arch.tar.gz")

    cat <<YAML
  version: $etcd_version
  download:                     # built for the lab from etcd's Go modules, so the digest is not that of the official archive
    url: $mirror/etcd-v{version}-linux-{arch}.tar.gz
    sha256: { $arch: $(served_digest "etcd-v$etcd_version-linux-$arch.tar.gz") }
YAML
    [ -z "$later" ] || echo "    # for a rolling upgrade, $etcd_later_version: $later"
    [ -z "$next" ] || echo "    # for an upgrade to 3.6, $etcd_next_version: $next"
    [ -z "$later" ] || echo "  # upgrade_via: { sha256: { $arch: $later } }"
}

questdb_from_mirror() {
    local flavour file=no-jre-bin
    flavour=$(questdb_flavour)
    [ "$flavour" != rt ] || file='rt-linux-{arch}'

    cat <<YAML
  version: $questdb_version
  flavour: $flavour
  heap: 256MiB
  download:
    url: $mirror/questdb-{version}-$file.tar.gz
    sha256: { $arch: $(served_digest "questdb-$questdb_version-${file/'{arch}'/$arch}.tar.gz") }
YAML
    [ "$flavour" != rt ] || cat <<YAML
    # for flavour no-jre: $mirror/questdb-{version}-no-jre-bin.tar.gz
    # with: $(served_digest "questdb-$questdb_version-no-jre-bin.tar.gz")
YAML
}

image_from_mirror() {
    cat <<YAML
  image: eipwork/kuboard:$kuboard_tag
  image_archive:                # a STAND-IN for Kuboard, which is closed source; remove this if the hosts can reach a registry
    url: $mirror/kuboard-standin-$kuboard_tag.tar.gz
    sha256: { $arch: $(served_digest "kuboard-standin-$kuboard_tag.tar.gz") }
YAML
}

served_digest() { awk -v name="$1" '$2 == name { print $1 }' "$artifacts/SHA256SUMS"; }

inventory() {
    local topology=${1:?no topology given. Choose one of: eight six three one five} subnet_ mirror arch artifacts
    local etcd questdb kuboard balancer='' etcd_lines questdb_lines image_lines
    # If the network does not exist, Docker prints an empty line.
    subnet_=$(subnet) || subnet_=$default_subnet
    mirror=http://$(address "$subnet_" 2)
    arch=$(architecture)

    case $topology in
        eight) etcd='etcd1, etcd2, etcd3' questdb=questdb kuboard='kuboard-1, kuboard-2' balancer='lb-1, lb-2' ;;
        six) etcd='etcd1, etcd2, etcd3' questdb=questdb kuboard='kuboard-1, kuboard-2' balancer=own ;;
        three) etcd='node-1, node-2, node-3' questdb=node-1 kuboard='node-1, node-2, node-3' balancer='node-1, node-2, node-3' ;;
        one) etcd=node-1 questdb=node-1 kuboard=node-1 ;;
        five) etcd='etcd1, etcd2, etcd3, etcd4, etcd5' questdb=questdb kuboard='kuboard-1, kuboard-2' balancer='kuboard-1, kuboard-2' ;;
        *) die "unknown topology: $topology. Choose one of: eight six three one five" ;;
    esac

    if [ -n "$official" ]; then
        etcd_lines="  version: $etcd_later_version"
        questdb_lines='  heap: 256MiB'
        image_lines="  image: eipwork/kuboard:$kuboard_tag"
    else
        artifacts=$(artifacts_dir)
        etcd_lines=$(etcd_from_mirror)
        questdb_lines=$(questdb_from_mirror)
        image_lines=$(image_from_mirror)
    fi
    [ -z "${2:-}" ] || image_lines=$(own_image "$2")

    cat <<YAML
# Lab $lab, topology $topology. Written by: lab inventory $topology
cluster: kuboard
ssh: { user: root, config_file: $(lab_dir)/ssh_config }
hosts:
$(topology_hosts "$topology" "$subnet_" | sed 's/^/  /; s/=/: /')
etcd:
  hosts: [$etcd]
$etcd_lines
questdb:
  host: $questdb
$questdb_lines
kuboard:
  hosts: [$kuboard]
$image_lines
YAML
    case $balancer in
        '') ;;
        own) printf 'load_balancer: { address: %s }\n' "$(address "$subnet_" 20)" ;;
        *) printf 'load_balancer:\n  address: %s\n  hosts: [%s]\n' "$(address "$subnet_" 20)" "$balancer" ;;
    esac
}
