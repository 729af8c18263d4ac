//! The settings of a start that is given none: those of the record, unless a change of them is pending.
//!
//! `cluster.json` holds the flags that were last requested for the background. They stand in while there is no
//! record, and they tell the user's flags from what a start has added by itself.

use settings::cluster::isolation::IsolationOptions;
use settings::{Key, Recorded, Role, Values, key};

pub struct Requested {
    pub flags: Values,
    /// The settings that `flags` are to replace, until the cluster has started with them.
    pub replaced: Option<Values>,
    /// The ports that a start takes by itself if no flag sets them.
    pub automatic_ports: Vec<(Key<'static>, u16)>,
}

impl Requested {
    /// The settings of the next start.
    pub fn choose(&self, last: Option<&Recorded>) -> Values {
        let Some(last) = last.filter(|last| is_resumable(last)) else { return self.flags.clone() };
        if self.is_pending(Some(last)) || self.explains(&self.flags, last) {
            return self.flags.clone();
        }
        self.without_additions(last, &self.flags)
    }

    /// True if `flags` are a change, and no start has recorded other settings since.
    pub fn is_pending(&self, last: Option<&Recorded>) -> bool {
        let Some(replaced) = &self.replaced else { return false };
        last.is_none_or(|last| !is_resumable(last) || self.explains(replaced, last))
    }

    /// True if a start with `flags` leaves the record `last`.
    fn explains(&self, flags: &Values, last: &Recorded) -> bool {
        // The directory decides on isolation, and keeps its version unless a flag raises it.
        let is_compared = |name: Key| {
            !name.belongs_to::<IsolationOptions>()
                && (name != key!("kubernetes-version") || flags.has(name))
        };
        let words = |mut values: Values| {
            values.retain(is_compared);
            values.words()
        };
        words(self.without_additions(last, flags)) == words(flags.clone())
    }

    /// The recorded settings without the directory, and without the variables and ports that `flags` leave open.
    fn without_additions(&self, last: &Recorded, flags: &Values) -> Values {
        let recorded = &last.record.values;
        let is_added = |name: Key| {
            let port = recorded.get(name).and_then(|text| text.parse::<u16>().ok());
            name == key!("data-dir")
                || last.is_from_variable(name)
                || port.is_some_and(|port| self.automatic_ports.contains(&(name, port)))
        };
        let mut values = recorded.clone();
        values.retain(|name| flags.has(name) || !is_added(name));
        values
    }
}

/// True for the record of a persistent cluster of `coracle up`.
pub fn is_resumable(last: &Recorded) -> bool {
    last.record.role == Role::Up && !last.record.is_temporary()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use settings::Record;

    use super::*;

    fn values(line: &str) -> Values {
        let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        Values::read(&Role::Up.command(), &words, Path::new("/")).expect(line)
    }

    #[test]
    fn the_record_holds_unless_a_change_of_it_is_pending() {
        // The requested flags, those that they replace, the record, and the result.
        for (flags, replaced, recorded, expected) in [
            ("--nodes=2", None, None, "--nodes=2"),
            ("", None, Some("--nodes=3 --data-dir=/d"), "--nodes=3"),
            ("--nodes=2", None, Some("--ingress"), "--ingress"),
            ("--nodes=2", None, Some("--memory"), "--nodes=2"),
            ("--nodes=2", Some("--nodes=3"), Some("--nodes=3 --secure-port=7"), "--nodes=2"),
            ("--nodes=2", Some("--nodes=3"), Some("--nodes=4"), "--nodes=4"),
            ("", None, Some("--secure-port=7 --log-level=debug"), ""),
            ("", None, Some("--secure-port=8"), "--secure-port=8"),
            (
                "--secure-port=7",
                None,
                Some("--nodes=2 --secure-port=7"),
                "--nodes=2 --secure-port=7",
            ),
            ("--isolated-if-new", None, Some("--kubernetes-version=1.35"), "--isolated-if-new"),
            (
                "--kubernetes-version=1.35",
                None,
                Some("--kubernetes-version=1.36"),
                "--kubernetes-version=1.36",
            ),
        ] {
            let requested = Requested {
                flags: values(flags),
                replaced: replaced.map(values),
                automatic_ports: vec![(key!("secure-port"), 7)],
            };
            let last = recorded.map(|line| Recorded {
                record: Record { role: Role::Up, values: values(line) },
                variables: Some(vec!["log-level".to_owned()]),
                ..Recorded::default()
            });
            assert_eq!(requested.choose(last.as_ref()), values(expected), "{flags}, {recorded:?}");
        }
    }
}
