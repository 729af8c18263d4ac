//! The look-up in the table.

use super::list::{Part, is_same};
use super::table::{LISTED, Row, UNLISTED, WITHIN_CLUSTER};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Coracle does this anyway.
    Agreed,
    /// The flag is named in the one warning about those without effect.
    Tuning,
    /// Tuning with a warning of its own, which tells the behaviour that stays.
    Noted(&'static str),
    /// It would change behaviour, and guards nothing. A program that runs alone refuses it. A cluster only warns,
    /// since installers pass such flags to all of its parts.
    Dispensable(&'static str),
    /// It would make the cluster stricter, or no start makes sense without it.
    Refused(&'static str),
}

impl Verdict {
    /// The verdict for a program that runs alone. `None` leaves the flag to its parser.
    pub(crate) fn alone(part: Part, name: &str, value: &str) -> Option<Self> {
        Self::find(&[LISTED, UNLISTED], part, name, value)
    }

    /// The verdict for a part of `up`, `server`, `agent` or a test cluster.
    pub(crate) fn within_cluster(part: Part, name: &str, value: &str) -> Option<Self> {
        Self::find(&[WITHIN_CLUSTER, LISTED, UNLISTED], part, name, value)
    }

    fn find(tables: &[&[Row]], part: Part, name: &str, value: &str) -> Option<Self> {
        let first = |matches: &dyn Fn(&str) -> bool| {
            let mut rows = tables.iter().copied().flatten();
            rows.find(|(parts, words, _)| parts.contains(&part) && words.split(' ').any(matches))
                .map(|(.., verdict)| *verdict)
        };
        let is_default = part.is_default(name, value);
        match first(&|word| names_value(word, name, value)) {
            Some(Self::Dispensable(behaviour)) if is_default => Some(Self::Noted(behaviour)),
            Some(verdict) => Some(verdict),
            None => first(&|word| names(word, name))
                .map(|verdict| if is_default { Self::Agreed } else { verdict }),
        }
    }
}

/// True if the word is `NAME=VALUE`.
pub(super) fn names_value(word: &str, name: &str, value: &str) -> bool {
    word.split_once('=').is_some_and(|(known, usual)| known == name && is_same(usual, value))
}

/// True if the word is the name, or a prefix of it that ends in a dash.
pub(super) fn names(word: &str, name: &str) -> bool {
    word == name || word.ends_with('-') && name.starts_with(word)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upstream::table::PARTNERS;

    fn is_listed(parts: &[Part], word: &str) -> bool {
        let name = word.split('=').next().unwrap_or_default();
        parts.iter().flat_map(|part| part.flags()).any(|flag| names(name, flag.name))
    }

    #[test]
    fn each_word_stands_in_the_section_that_upstreams_list_gives_it() {
        let mut misplaced = Vec::new();
        for (rows, expected) in [(LISTED, true), (UNLISTED, false)] {
            for (parts, words, _) in rows {
                misplaced
                    .extend(words.split(' ').filter(|word| is_listed(parts, word) != expected));
            }
        }
        for (parts, words, partner) in PARTNERS {
            let words = words.split(' ').chain([*partner]);
            misplaced.extend(words.filter(|word| !is_listed(parts, word)));
        }
        assert!(misplaced.is_empty(), "{misplaced:?}");
    }

    #[test]
    fn flags_that_upstream_hides_pass_at_their_defaults() {
        for (part, name, value) in [
            (Part::ApiServer, "apiserver-count", "1"),
            (Part::ApiServer, "audit-webhook-batch-initial-backoff", "10s"),
            (Part::ApiServer, "default-watch-cache-size", "100"),
            (Part::ApiServer, "kubelet-port", "10250"),
            (Part::ApiServer, "kubelet-read-only-port", "10255"),
            (Part::Controllers, "allow-untagged-cloud", "false"),
            (Part::Controllers, "node-sync-period", "0s"),
            (Part::Proxy, "healthz-port", "10256"),
            (Part::Proxy, "metrics-port", "10249"),
        ] {
            let verdict = Verdict::alone(part, name, value);
            assert!(
                matches!(verdict, Some(Verdict::Agreed | Verdict::Tuning)),
                "{name}: {verdict:?}"
            );
        }
    }

    #[test]
    fn a_guard_that_is_missing_is_refused_everywhere() {
        for (part, name, value) in [
            (Part::ApiServer, "audit-log-mode", "blocking-strict"),
            (Part::ApiServer, "strict-transport-security-directives", "max-age=1"),
            (Part::Controllers, "legacy-service-account-token-clean-up-period", "24h"),
            (Part::Scheduler, "disable-http2-serving", "true"),
            (Part::Kubelet, "enable-debugging-handlers", "false"),
            (Part::Kubelet, "eviction-hard", ""),
        ] {
            for find in [Verdict::alone, Verdict::within_cluster] {
                let verdict = find(part, name, value);
                assert!(matches!(verdict, Some(Verdict::Refused(_))), "{name}: {verdict:?}");
            }
        }
    }
}
