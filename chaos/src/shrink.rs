//! Finds a small part of a list of faults that still fails, by delta debugging.

/// Leaves out ever smaller runs of steps for as long as `still_fails`. No single step of the result can be left out, unless it is
/// the only one.
///
/// # Errors
/// The first error of `still_fails`.
pub async fn shrink<T: Clone>(
    mut steps: Vec<T>,
    mut still_fails: impl AsyncFnMut(&[T]) -> anyhow::Result<bool>,
) -> anyhow::Result<Vec<T>> {
    let mut width = steps.len().div_ceil(2);
    loop {
        let (before, mut start) = (steps.len(), 0);
        while start < steps.len() {
            let rest = [&steps[..start], steps.get(start + width..).unwrap_or_default()].concat();
            if !rest.is_empty() && still_fails(&rest).await? {
                steps = rest;
            } else {
                start += width;
            }
        }
        if width <= 1 && steps.len() == before {
            return Ok(steps);
        }
        width = width.div_ceil(2);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn just_the_steps_that_cause_the_failure_are_left(causes in prop::collection::btree_set(0..40, 1..5)) {
            let still_fails = async |steps: &[i32]| Ok(causes.iter().all(|cause| steps.contains(cause)));
            let left = shrink((0..40).collect(), still_fails).now_or_never().unwrap().unwrap();
            prop_assert_eq!(left, causes.iter().copied().collect::<Vec<_>>());
        }
    }
}
