//! Effect of NoExecute taints on a Pod, given its tolerations.

use std::time::Duration;

use client::light::{Taint, Toleration};

use super::taints::NO_EXECUTE;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    Keep,
    /// The Pod is deleted once the taints have existed for this long; zero is at once.
    Delete {
        after: Duration,
    },
}

/// Decides. A Pod that does not tolerate every NoExecute taint is deleted at once; otherwise the
/// shortest `tolerationSeconds` of the matching tolerations counts.
pub fn decide(taints: &[Taint], tolerations: &[Toleration]) -> Decision {
    let mut granted: Option<i64> = None;
    for taint in taints.iter().filter(|taint| taint.effect == NO_EXECUTE) {
        let Some(toleration) = tolerations.iter().find(|toleration| tolerates(toleration, taint))
        else {
            return Decision::Delete { after: Duration::ZERO };
        };
        if let Some(seconds) = toleration.toleration_seconds {
            granted = Some(granted.map_or(seconds, |granted| granted.min(seconds)));
        }
    }
    match granted {
        None => Decision::Keep,
        Some(seconds) => Decision::Delete { after: base::time::seconds(seconds) },
    }
}

fn tolerates(toleration: &Toleration, taint: &Taint) -> bool {
    client::placement::tolerated(taint, std::slice::from_ref(toleration))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn taint(key: &str) -> Taint {
        Taint { key: key.into(), effect: NO_EXECUTE.into(), ..Taint::default() }
    }

    fn toleration(key: &str, seconds: Option<i64>) -> Toleration {
        Toleration {
            key: Some(key.into()),
            operator: Some("Exists".into()),
            effect: Some(NO_EXECUTE.into()),
            toleration_seconds: seconds,
            ..Toleration::default()
        }
    }

    #[test]
    fn tolerations_delay_eviction() {
        let delete = |seconds| Decision::Delete { after: Duration::from_secs(seconds) };
        let everything = Toleration { operator: Some("Exists".into()), ..Toleration::default() };
        let cases = [
            (vec![], vec![], Decision::Keep),
            (vec![taint("a")], vec![], delete(0)),
            (vec![taint("a")], vec![toleration("b", None)], delete(0)),
            (vec![taint("a")], vec![toleration("a", None)], Decision::Keep),
            (vec![taint("a")], vec![toleration("a", Some(300))], delete(300)),
            (vec![taint("a")], vec![toleration("a", Some(i64::MIN))], delete(0)),
            (
                vec![taint("a")],
                vec![toleration("a", Some(i64::MAX))],
                delete(base::time::FOREVER.as_secs()),
            ),
            (
                vec![taint("a"), taint("b")],
                vec![toleration("a", Some(30)), toleration("b", Some(10))],
                delete(10),
            ),
            (vec![taint("a"), taint("b")], vec![toleration("a", Some(30))], delete(0)),
            (vec![taint("a"), taint("b")], vec![everything], Decision::Keep),
        ];
        for (taints, tolerations, expected) in cases {
            assert_eq!(decide(&taints, &tolerations), expected, "{taints:?} {tolerations:?}");
        }
        let other = Taint { effect: "NoSchedule".into(), ..taint("a") };
        assert_eq!(decide(&[other], &[]), Decision::Keep);
    }

    #[test]
    fn equal_compares_values() {
        let mut taint = taint("a");
        taint.value = Some("x".into());
        let mut toleration = toleration("a", None);
        toleration.operator = None;
        assert!(!tolerates(&toleration, &taint));
        toleration.value = Some("x".into());
        assert!(tolerates(&toleration, &taint));
    }
}
