# shellcheck shell=bash
# Sourced by the tiers that decide whether a change lands or is released. They always run the same cases, whatever the caller has set.
unset "${!KUBOARD_HA_@}" "${!PROPTEST_@}" KEEP_LAB
export KUBOARD_HA_SEED=1 KUBOARD_HA_CHINESE_EVERY=1
