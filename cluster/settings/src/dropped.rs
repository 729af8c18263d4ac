//! The recorded settings that a start or a restore goes without, and therefore has to name.

use std::path::Path;

use clap::ArgAction;
use local::command_line::CommandLine;
use local::nodes::Roster;

use crate::declaration::Effect;
use crate::{Key, Record, Recorded, key};

impl Key<'_> {
    /// True if `data_dir` keeps the effect of this setting through a start that lacks it.
    pub fn lasts_in(self, data_dir: &Path) -> bool {
        // Simulated nodes go with their flag, and real ones stay until they are removed.
        let has_real_nodes =
            || Roster::read(data_dir).is_ok_and(|roster| !roster.further.is_empty());
        self.effect() == Effect::Lasting || self == key!("nodes") && has_real_nodes()
    }
}

impl Recorded {
    /// The flags whose effect ends if `next` replaces these settings; `None` if there are none. A setting with a new
    /// value is not among them, but an item that a list loses is. Secrets appear without their values.
    pub fn dropped_by(&self, next: &Record) -> Option<CommandLine> {
        let next = next.with_environment().values;
        let command = self.record.role.command();
        let is_list = |name: &str| {
            let flag = command.get_arguments().find(|flag| flag.get_long() == Some(name));
            flag.is_some_and(|flag| matches!(flag.get_action(), ArgAction::Append))
        };
        let mut dropped = self.record.values.clone();
        self.secret_keys().for_each(|name| dropped.switch_on(name));
        dropped.retain(|key| key.effect() == Effect::WhileGiven);
        dropped.by_name.retain(|name, value| {
            let Some(new) = next.by_name.get(name) else { return true };
            value.items.retain(|item| !new.items.contains(item));
            is_list(name) && !value.items.is_empty()
        });
        Some(dropped.words()).filter(|words| !words.is_empty()).map(CommandLine)
    }
}

impl Record {
    /// Logs the recorded settings that a start with these lacks. The caller holds the directory.
    pub fn warn_of_dropped(&self, data_dir: &Path) {
        match Recorded::read(data_dir) {
            Ok(None) => {}
            Ok(Some(mut last)) => {
                last.record.values.retain(|key| !key.lasts_in(data_dir));
                if let Some(dropped) = last.dropped_by(self) {
                    tracing::warn!("this start drops settings of the last one: {dropped}");
                }
            }
            Err(error) => tracing::warn!(
                "this start replaces a settings.json that cannot be read: {}",
                error.root_cause()
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(line: &str) -> Record {
        Record::unresolved(&CommandLine::from(line).0, Path::new("/")).expect(line)
    }

    #[test]
    fn only_settings_whose_effect_ends_are_named() {
        for (last, next, expected) in [
            ("up --nodes=3 --ingress", "up --nodes=2", Some("--ingress")),
            ("up --tls-san=a,b,c", "up --tls-san=b", Some("--tls-san=a,c")),
            ("up --isolated --node-name=a --data-dir=/d", "up", None),
            ("server --server=https://a:1 --vip=10.0.0.9", "up", Some("--vip=10.0.0.9")),
            ("agent --token-file=/t --max-pods=7", "agent", Some("--max-pods=7")),
        ] {
            let recorded = Recorded { record: record(last), ..Recorded::default() };
            let dropped = recorded.dropped_by(&record(next)).map(|flags| flags.to_string());
            assert_eq!(dropped.as_deref(), expected, "{last}, then {next}");
        }
    }

    #[test]
    fn a_dropped_secret_is_named() {
        let secrets = vec!["agent-token".to_owned()];
        let last = Recorded { record: record("server"), secrets, ..Recorded::default() };
        assert_eq!(last.dropped_by(&record("server")).expect("dropped").0, ["--agent-token"]);
        assert!(last.dropped_by(&record("server --agent-token=a")).is_none());
    }
}
