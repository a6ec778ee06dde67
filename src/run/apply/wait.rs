//! Waits in slices. During a slice, the host repeats the probe every 50 ms. Between two slices, other jobs can use the shell, and
//! this program can report what was observed or end the wait.

use std::ops::Range;
use std::time::Duration;

use crate::shell::{JobScript, StepScript};

/// How much longer than its slice a probe may run. Then it is killed and counts as not yet successful.
const SLOWEST_PROBE: Duration = Duration::from_secs(15);

/// The exit status of a slice in which the probe did not succeed.
pub(super) const NOT_YET: i32 = 75;

/// The script for one slice of a waiting step, and for the steps `after` it, which run only if the probe succeeds.
pub(super) fn slice(script: &JobScript, step: usize, after: Range<usize>, length: Duration) -> JobScript {
    // /proc/uptime has hundredths of a second. It needs no process, and a change of the clock does not affect it.
    // The probe runs in a plain assignment, because `if` and `||` would disable its `set -e`.
    let text = format!(
        "set +e
wait_probe() (
set -eu
{}
)
wait_now() {{ read -r wait_up wait_rest </proc/uptime; wait_now=${{wait_up%.*}}${{wait_up#*.}}; }}
wait_now
wait_end=$((wait_now + {}))
while :; do
    wait_output=$(wait_probe 2>&1)
    wait_code=$?
    wait_now
    if [ \"$wait_code\" = 0 ] || [ \"$wait_now\" -ge \"$wait_end\" ]; then break; fi
    sleep 0.05
done
[ -z \"$wait_output\" ] || printf '%s\\n' \"$wait_output\"
[ \"$wait_code\" = 0 ] || exit {NOT_YET}",
        script.steps[step].text,
        length.as_millis() / 10,
    );

    let probe = StepScript { text, limit: length + SLOWEST_PROBE, waits: true };
    JobScript {
        id: if step == 0 { script.id.clone() } else { format!("{}+{step}", script.id) },
        guards: Vec::new(),
        steps: [&[probe], &script.steps[after]].concat(),
    }
}

/// The last line of a probe's output, which says what it observed.
pub(super) fn last_line(output: &str) -> &str {
    output.lines().rev().map(str::trim).find(|line| !line.is_empty()).unwrap_or_default()
}
