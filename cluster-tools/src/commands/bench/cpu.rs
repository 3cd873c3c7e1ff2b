//! Reads how much CPU time processes of this machine have used.

use std::time::Duration;

use anyhow::Context as _;

/// The unit in which Linux reports the CPU time of a process (USER_HZ).
const TICKS_PER_SECOND: u64 = 100;

/// The CPU time that these processes have used so far, together. A process that does not run is an error, because
/// its store would look cheaper than it is.
pub(super) fn used(pids: &[u32]) -> anyhow::Result<Duration> {
    let ticks = pids.iter().map(|pid| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok();
        stat.and_then(|stat| ticks_of(&stat))
            .with_context(|| format!("no process {pid} runs on this machine"))
    });
    Ok(Duration::from_millis(ticks.sum::<anyhow::Result<u64>>()? * 1000 / TICKS_PER_SECOND))
}

/// User and system time of `/proc/PID/stat`. The program's name before them may hold spaces and brackets.
fn ticks_of(stat: &str) -> Option<u64> {
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let number = |at: usize| fields.get(at)?.parse::<u64>().ok();
    Some(number(11)? + number(12)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_found_behind_an_odd_name() {
        let stat = "12 (a ) b) S 1 2 3 4 5 6 7 8 9 10 500 25 0 0";
        assert_eq!(ticks_of(stat), Some(525));
        assert_eq!(ticks_of("nonsense"), None);
    }
}
