//! Tells whether this machine has processor time to spare. Without any, the nodes of a testbed are slow by no fault of theirs.

/// A machine that is idle for less than one part in so many counts as saturated.
const IDLE_SHARE_MIN: u64 = 20;

/// The clock ticks of all processors since the machine started.
#[derive(Clone, Copy, Default)]
pub(crate) struct Ticks {
    idle: u64,
    all: u64,
}

impl Ticks {
    /// All zero if the kernel does not tell, and then the machine never counts as saturated.
    pub(crate) fn now() -> Self {
        std::fs::read_to_string("/proc/stat").ok().and_then(|text| Self::parse(&text)).unwrap_or_default()
    }

    fn parse(text: &str) -> Option<Self> {
        let ticks: Vec<u64> =
            text.split_whitespace().skip(1).take(8).map_while(|word| word.parse().ok()).collect();
        let [_user, _nice, _system, idle, iowait] = ticks.first_chunk()?;
        Some(Self { idle: idle + iowait, all: ticks.iter().sum() })
    }

    pub(crate) fn is_saturated_since(self, before: Self) -> bool {
        self.idle.saturating_sub(before.idle) * IDLE_SHARE_MIN < self.all.saturating_sub(before.all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_for_disks_is_idle_time_and_time_stolen_by_the_host_is_not() {
        let before = Ticks::parse("cpu  100 0 0 900 0 0 0 0 0 0").unwrap();
        let is_saturated = |line| Ticks::parse(line).unwrap().is_saturated_since(before);
        assert!(is_saturated("cpu  150 0 0 901 0 0 0 50 0 0"));
        assert!(!is_saturated("cpu  150 0 0 901 50 0 0 0 0 0"));
        assert!(!Ticks::default().is_saturated_since(Ticks::default()));
    }
}
