//! The settings with which a cluster is started in the background. `cluster.json` has them as flags of `coracle up`.

use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

use anyhow::{Context, ensure};
use local::command_line::CommandLine;
use local::exit::Usage;
use local::files;
use settings::kinds::Kind;
use settings::{Record, Role, Values};

use super::named::Cluster;
use super::saved::Saved;

impl Cluster {
    pub(super) fn values(&self, saved: &Saved) -> anyhow::Result<Values> {
        let read = Values::read(&Role::Up.command(), &saved.flags.0, Path::new("/"));
        read.map_err(Usage::from).with_context(files::cannot("use", &self.settings_file()))
    }

    /// The settings of its next start, with its directory and with the ports that they leave open. The usual
    /// ports are for the cluster of `coracle up`.
    pub(super) fn record(&self, saved: &Saved) -> anyhow::Result<Record> {
        let mut record = Record { role: Role::Up, values: self.values(saved)? };
        let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::UNSPECIFIED, *port)).is_ok();
        let last = Some(saved.port).filter(|port| *port != 0).filter(is_free);
        let any = self.has_own_directory().then_some(0);
        let of_store = if record.external_etcd()?.is_some() { None } else { any };
        for (name, port) in
            [("secure-port", last.or(any)), ("client-port", of_store), ("peer-port", of_store)]
        {
            if let Some(port) = port.filter(|_| !record.values.has(name)) {
                record.values.set(name, Kind::Plain, port);
            }
        }
        record.values.set("data-dir", Kind::Directory, self.local.data_dir.display());
        Ok(record)
    }

    /// The given settings, or the saved ones if none of the given is about the cluster.
    pub(super) fn completed(&self, given: Values) -> anyhow::Result<Values> {
        let mut values =
            if are_bare(&given) { self.values(&self.settings()?)? } else { Values::default() };
        values.overlay(given);
        Ok(values)
    }
}

/// True if the settings say nothing about the cluster itself.
pub(super) fn are_bare(values: &Values) -> bool {
    values.names().all(|name| matches!(name, "log-level" | "log-format"))
}

pub(super) fn saved_form(values: &Values) -> anyhow::Result<CommandLine> {
    for name in ["data-dir", "ephemeral", "memory"] {
        ensure!(
            !values.has(name),
            "leave out --{name}: a cluster with saved settings keeps its data in its directory"
        );
    }
    Ok(CommandLine(values.words()))
}

/// The difference in words; `None` if there is none.
pub(super) fn difference(old: &Values, new: &Values) -> Option<String> {
    let only_in = |these: &Values, those: &Values, verb: &str| {
        let (mut words, others) = (these.words(), those.words());
        words.retain(|word| !others.contains(word));
        (!words.is_empty()).then(|| format!("{verb} {}", CommandLine(words)))
    };
    let changes = [only_in(new, old, "added"), only_in(old, new, "removed")];
    changes.into_iter().flatten().reduce(|added, removed| format!("{added}; {removed}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_replaces_all_of_its_name_and_the_change_is_told() -> anyhow::Result<()> {
        let read =
            |line| Values::read(&Role::Up.command(), &CommandLine::from(line).0, Path::new("/"));
        let saved = read("--ingress --node-label=a=1 --node-label=b=2 --nodes=3")?;
        for (given, expected) in [
            ("--nodes 3 --ingress", None),
            ("--ingress-http-port=81", Some("added --ingress-http-port=81")),
            ("--node-labels=b=2", Some("removed --node-label=a=1")),
            ("--nodes=2", Some("added --nodes=2; removed --nodes=3")),
        ] {
            let mut changed = saved.clone();
            changed.overlay(read(given)?);
            assert_eq!(difference(&saved, &changed).as_deref(), expected, "{given}");
        }
        Ok(())
    }
}
