# shellcheck shell=bash
# `lab demo`: from a checkout to a healthy cluster. Each step skips work that is done, so the same command continues after a failure.
# Sourced by ../lab.

# The warnings about what the demo itself has chosen.
own_choices='etcd.own-build, etcd.version-advised-against'

demo() {
    local cargo_target=${CARGO_TARGET_DIR:-target} demo_subnet=${SUBNET:-$default_subnet} file binary
    [ $# -eq 0 ] || die "unknown option for demo: $1. See: lab help"
    case ${OFFICIAL:-0} in
        0) official= ;;
        1) official=yes ;;
        *) die "OFFICIAL must be 1 or 0, not: $OFFICIAL" ;;
    esac
    cd "$repository" || exit 1
    file=$(lab_dir)/inventory.yaml
    file=${file#"$repository"/}
    binary=$cargo_target/debug/kuboard-ha

    preflight
    [ -e "$file" ] || say "the first run takes about 5 min on two cores, mostly to compile"
    prepare --packages
    mkdir -p "$(lab_dir)"
    if [ -n "$official" ]; then touch "$(lab_dir)/official"; else rm -f "$(lab_dir)/official"; fi

    # The background jobs of a script ignore Ctrl-C.
    trap 'kill -TERM 0' INT
    in_parallel call demo_hosts demo_binary || die "the demo stopped at the error above. The same command continues it"
    trap - INT

    echo "$binary up $file"
    "$binary" up "$file" || demo_failed "$file"
    "$binary" status "$file"
    demo_next_steps "$file" "$binary"
}

# In processes of their own, because bash ignores `set -e` in a function whose caller handles failure.
demo_hosts() {
    # cargo goes first: its last crate uses one core, and Go then has work left for the others.
    KUBOARD_HA_GO_NICE=10 "$lab_source/lab" prepare --lab "$lab" &&
        "$lab_source/lab" boot --lab "$lab" --topology eight ${SUBNET:+--subnet "$SUBNET"} &&
        "$lab_source/lab" inventory --lab "$lab" eight "${KUBOARD_IMAGE:-}" > "$(lab_dir)/inventory.new" &&
        echo "accept: [$own_choices]" >> "$(lab_dir)/inventory.new" &&
        update_inventory "$(lab_dir)/inventory"
}

# update_inventory STEM: STEM.new replaces STEM.yaml, unless that differs from STEM.generated because the user has edited it.
update_inventory() {
    if [ -e "$1.yaml" ] && [ -e "$1.generated" ] && ! cmp -s "$1.yaml" "$1.generated"; then
        say "keeping your changes in ${1#"$repository"/}.yaml"
        cmp -s "$1.new" "$1.generated" || say "new settings, such as KUBOARD_IMAGE, are only in inventory.new beside it"
    else
        rm -f "$1.generated" && cp "$1.new" "$1.yaml" && mv "$1.new" "$1.generated"
    fi
}

# With --examples, Cargo gives the dependencies the features that the tests need. So `cargo test` compiles none of this again.
demo_binary() {
    logged "compiling kuboard-ha" "$(lab_dir)/cargo.log" cargo build --locked --color never --bins --examples
}

# demo_failed INVENTORY
demo_failed() {
    [ -z "$official" ] || cat >&2 <<TEXT

OFFICIAL=1 downloads from GitHub and Docker Hub. In mainland China, first run:
  echo 'mirror: cn' >> $1
TEXT
    die "the cluster is not complete. The same command continues it"
}

# demo_next_steps INVENTORY BINARY
demo_next_steps() {
    local server='a stand-in for Kuboard'
    grep -q kuboard-standin "$1" || server=$(sed -n 's/^  image: //p' "$1")

    cat <<TEXT

Open https://$(sed -n 's/^  address: //p' "$1")/ ($server answers there; your browser warns once).
Next:         $2 plan $1
              examples/lab/lab help
To remove it: make demo-down
TEXT
}
