//! The search for the few rules that a failure needs.

use super::FaultRule;

/// Removes halves, then quarters and so on down to single rules, as long as the run still fails. The result is empty
/// if it fails without faults.
///
/// `run` returns `None` if a run with these rules passes, and else those of them that fired.
pub fn shrink<E>(
    mut rules: Vec<FaultRule>,
    mut run: impl FnMut(&[FaultRule]) -> Result<Option<Vec<FaultRule>>, E>,
) -> Result<Vec<FaultRule>, E> {
    let mut passed: Vec<Vec<FaultRule>> = Vec::new();
    let (mut size, mut start) = (rules.len().div_ceil(2), 0);
    while start < rules.len() {
        let end = rules.len().min(start + size);
        let rest = [&rules[..start], &rules[end..]].concat();
        let failed = if passed.contains(&rest) { None } else { run(&rest)? };
        if let Some(fired) = failed {
            rules = fired;
            (size, start) = (rules.len().div_ceil(2), 0);
            continue;
        }
        passed.push(rest);
        start = end;
        if start == rules.len() && size > 1 {
            (size, start) = (size.div_ceil(2), 0);
        }
    }
    Ok(rules)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::Fault;

    fn rules(numbers: impl IntoIterator<Item = u64>) -> Vec<FaultRule> {
        let rule = |nth| FaultRule { nth: Some(nth), ..FaultRule::new(Fault::Error) };
        numbers.into_iter().map(rule).collect()
    }

    #[test]
    fn only_the_rules_that_matter_are_left() {
        for (needed, most_runs) in [(vec![], 4), (vec![1], 7), (vec![8], 4), (vec![2, 7], 20)] {
            let (needed, mut runs) = (rules(needed), 0);
            let left = shrink(rules(1..=8), |tried| {
                runs += 1;
                Ok::<_, ()>(needed.iter().all(|rule| tried.contains(rule)).then(|| tried.to_vec()))
            });
            assert_eq!(left.as_ref(), Ok(&needed));
            assert!(runs <= most_runs, "{runs} runs for {needed:?}");
        }
    }

    #[test]
    fn a_failure_that_does_not_come_again_keeps_its_rules() {
        assert_eq!(shrink(rules(1..=5), |_| Ok::<_, ()>(None)), Ok(rules(1..=5)));
    }
}
