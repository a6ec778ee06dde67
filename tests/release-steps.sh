# shellcheck shell=bash
# The steps of `make test`, which tests/run sources. README.md says what each one proves.

release_steps=(build quick regressions checks labs)

# shellcheck source=tests/fixed-seed.sh
. tests/fixed-seed.sh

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
        quick) cargo test --locked --no-fail-fast ;;
        regressions) make --no-print-directory test-regressions ;;
        # The tests that need root wait for much of their time, while the others only compute.
        checks) make --no-print-directory --keep-going --jobs 2 --output-sync=line test-root lint-and-walks ;;
        labs)
            # Five threads are two labs at once. A third one only prolongs the others, whose clusters and clients also use the CPU while they wait.
            KUBOARD_HA_LAB_EDITS=$(joined , "${release_edits[@]}") \
                run_tests release-labs "$(joined '|' "${release_labs[@]}")" --test-threads 5 ;;
    esac
}
