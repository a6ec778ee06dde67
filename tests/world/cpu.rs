//! CPU time, for tests that limit a cost. Unlike the wall clock, it does not depend on the load of the machine.

use std::time::Duration;

/// The unit of times in `/proc`: `USER_HZ` is 100 on amd64 and arm64.
const TICK: Duration = Duration::from_millis(10);

/// The CPU time that the calling thread has used, in steps of 10 ms.
pub fn thread_time() -> Duration {
    let stat = std::fs::read_to_string("/proc/thread-self/stat").expect("/proc is mounted");

    // proc_pid_stat(5): field 2 is the name, which can contain spaces. Fields 14 and 15 are `utime` and `stime`.
    let (_, after_name) = stat.rsplit_once(')').expect("the name is in parentheses");
    let times = after_name.split_whitespace().skip(11).take(2);
    times.map(|ticks| TICK * ticks.parse::<u32>().expect("times are numbers")).sum()
}
