# shellcheck shell=bash
# The steps of `make test`, which tests/run sources. README.md says what each one proves.

release_steps=(build lint quick root walks labs)

# The same commit always gets the same cases, whatever the caller has set.
unset "${!KUBOARD_HA_@}" KEEP_LAB
export KUBOARD_HA_SEED=1 KUBOARD_HA_CHINESE_EVERY=1

# lifecycle has two more edits.
release_edits=(
    'new hosts replace two members'
    'five members'
    'the replicas move to new hosts'
    'the balancers move to new hosts'
    'QuestDB moves to a new host'
    'TLS off or on'
    'other ports of the replicas'
    'another image'
    'HTTPS'
    'a taken port of the replicas'
)

# They run in one step, so that the short ones fill the gaps beside the long ones.
release_labs=(
    first_hour::
    lifecycle::
    separate_hosts::
    migration::
    edits::three_hosts
    # The oldest version that the lab can run, and the last release.
    upgrade::cluster_of_format_2_
    upgrade::cluster_of_format_9_
    torture::torture
)

# joined SEPARATOR WORD...
joined() {
    local IFS=$1
    echo "${*:2}"
}

release_extras() {
    local test
    for test in "${release_labs[@]}"; do
        column 3 "${test%%::*}" '\n'
    done | grep . | sort -u | paste -sd ,
}

release_step() {
    case $1 in
        build) make --no-print-directory small-lab WITH="$(release_extras)" ;;
        lint) make --no-print-directory lint ;;
        quick) cargo test --locked --no-fail-fast ;;
        root) make --no-print-directory test-root ;;
        walks)
            KUBOARD_HA_WALKS_BEGIN=broken KUBOARD_HA_MODEL_WALKS=20 KUBOARD_HA_MODEL_ROUNDS=10 \
                cargo test --locked --test model any_inventory ;;
        labs)
            # Five threads are two labs at once. A third one only prolongs the others, whose clusters and clients also use the CPU while they wait.
            KUBOARD_HA_LAB_EDITS=$(joined , "${release_edits[@]}") \
                run_tests release-labs "$(joined '|' "${release_labs[@]}")" --test-threads 5 ;;
    esac
}
