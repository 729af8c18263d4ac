//! The settings with which a cluster is started, and the notes on their changes.

use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

use anyhow::{Context, ensure};
use local::command_line::CommandLine;
use local::data_dir::lineage;
use local::exit::Usage;
use local::{data_dir, files};
use settings::kinds::Kind;
use settings::logging::LogOptions;
use settings::{Key, Record, Recorded, Role, Values, addresses, key, keys};

use super::chosen::{Requested, is_resumable};
use super::named::Cluster;
use super::saved::Saved;

const PORTS: [Key; 3] = keys!["secure-port", "client-port", "peer-port"];

impl Cluster {
    /// The settings of a start that is given none. Every command asks here.
    pub(super) fn values(&self, saved: &Saved) -> anyhow::Result<Values> {
        Ok(self.requested(saved)?.choose(self.recorded().as_ref()))
    }

    /// The flags of `cluster.json`, with paths for the present place of the data directory.
    pub(super) fn requested(&self, saved: &Saved) -> anyhow::Result<Requested> {
        let present = &self.local.data_dir;
        let place = saved.data_dir.clone().or_else(|| self.recorded()?.former_place);
        let former_place = place.filter(|place| !files::is_same(place, present));
        let parse = |flags: &CommandLine| {
            let read = Values::read(&Role::Up.command(), &flags.0, Path::new("/"));
            let mut values = read
                .map_err(Usage::from)
                .with_context(files::cannot("use", &self.settings_file()))?;
            if let Some(former) = &former_place {
                values.overlay(values.relative_to(former).anchored_in(present));
                self.leave_addresses_to(former, &mut values);
            }
            anyhow::Ok(values)
        };
        let mut automatic_ports = Vec::new();
        if self.settings_file().exists() {
            automatic_ports.extend([(key!("secure-port"), saved.port), (key!("secure-port"), 0)]);
        }
        if self.has_own_directory() {
            automatic_ports.extend(PORTS.map(|name| (name, 0)));
        }
        Ok(Requested {
            flags: parse(&saved.flags)?,
            replaced: saved.former_flags.as_ref().map(parse).transpose()?,
            automatic_ports,
        })
    }

    /// The record without the addresses of an original.
    fn recorded(&self) -> Option<Recorded> {
        let mut last = self.whole_record()?;
        if let Some(former) = &last.former_place {
            self.leave_addresses_to(former, &mut last.record.values);
        }
        Some(last)
    }

    /// `None` also for a damaged record, for which the requested flags stand in.
    fn whole_record(&self) -> Option<Recorded> {
        let mut last = Recorded::read(&self.local.data_dir).ok()??;
        // In an earlier release's record, a setting that has a variable and was not requested has come from there.
        if last.variables.is_none() && self.settings_file().exists() {
            let command = Role::Up.command();
            let flags = command.get_arguments().filter(|flag| flag.get_env().is_some());
            last.variables =
                Some(flags.filter_map(clap::Arg::get_long).map(str::to_owned).collect());
        }
        Some(last)
    }

    /// Takes the addresses out of settings that were written at `former_place`, if that is an original of this
    /// cluster. Returns them.
    fn leave_addresses_to(&self, former_place: &Path, values: &mut Values) -> Values {
        let originals = lineage::originals(&self.local.data_dir);
        if !originals.iter().any(|original| files::is_same(&original.path, former_place)) {
            return Values::default();
        }
        addresses::take(values, &Values::default())
    }

    /// Reads `cluster.json` for a caller that will save it, and brings its flags up to date with the record.
    pub(super) fn updated_settings(&self) -> anyhow::Result<Saved> {
        let saved = self.settings()?;
        let last = self.recorded();
        let requested = self.requested(&saved)?;
        let values = requested.choose(last.as_ref());
        if let Some(difference) = difference(&requested.flags, &values)
            && self.settings_file().exists()
        {
            eprintln!(
                "note: the settings of cluster {} have changed since it last ran in the background: {difference}",
                self.title()
            );
        }
        let replaced = requested.replaced.as_ref().filter(|_| requested.is_pending(last.as_ref()));
        Ok(Saved {
            flags: saved_form(&values)?,
            former_flags: replaced.map(saved_form).transpose()?,
            data_dir: Some(self.local.data_dir.clone()),
            ..saved
        })
    }

    /// Names the recorded settings that no flag of `up` carries on: those of variables, and those of a server.
    pub(super) fn note_dropped(&self, next: &Record) {
        let Some(mut last) = self.whole_record() else { return };
        if let Some(former) = &last.former_place {
            let left = self.leave_addresses_to(former, &mut last.record.values);
            note_left_addresses(left, former, next);
        }
        if is_resumable(&last) {
            let all = last.clone();
            last.record.values.retain(|name| all.is_from_variable(name));
        }
        if let Some(dropped) = last.dropped_by(next) {
            eprintln!("note: this start drops settings of the last one: {dropped}");
        }
    }

    /// The settings of its next start, with its directory and its ports.
    pub(super) fn record(&self, saved: &Saved) -> anyhow::Result<Record> {
        self.record_with(self.values(saved)?, saved)
    }

    /// Adds the directory, and the ports that `values` leave open. The usual ports are for the cluster of
    /// `coracle up`.
    pub(super) fn record_with(&self, values: Values, saved: &Saved) -> anyhow::Result<Record> {
        let mut record = Record { role: Role::Up, values };
        let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::UNSPECIFIED, *port)).is_ok();
        // A copy has the keys of its original, whose context would lead to it on the same port.
        let path = &self.local.data_dir;
        let is_originals = data_dir::is_copy(path)
            || lineage::originals(path).iter().any(|original| original.port == saved.port);
        let last = Some(saved.port).filter(|port| *port != 0 && !is_originals).filter(is_free);
        let any = self.has_own_directory().then_some(0);
        let of_store = if record.external_etcd()?.is_some() { None } else { any };
        for (name, port) in [
            (key!("secure-port"), last.or(any)),
            (key!("client-port"), of_store),
            (key!("peer-port"), of_store),
        ] {
            if let Some(port) = port.filter(|_| !record.values.has(name)) {
                record.values.set(name, Kind::Plain, port);
            }
        }
        record.values.set(key!("data-dir"), Kind::Directory, self.local.data_dir.display());
        Ok(record)
    }

    /// The given settings with the protections that they omit, or with all saved ones if none of the given is about
    /// the cluster.
    pub(super) fn completed(&self, given: Values) -> anyhow::Result<Values> {
        if !are_bare(&given) {
            return self.protected(given);
        }
        // Without a stand-in, a damaged record would lead to a start with the defaults.
        if self.local.exists() && !self.settings_file().exists() {
            Recorded::read(&self.local.data_dir)?;
        }
        let mut values = self.values(&self.settings()?)?;
        values.overlay(given);
        Ok(values)
    }

    /// Adds the cluster's protections and its simulation if `given` does not name them, and says so.
    pub(super) fn protected(&self, given: Values) -> anyhow::Result<Values> {
        // A start with flags is the way out of a damaged `cluster.json`, so the record then stands in.
        let last = self.settings().and_then(|saved| self.values(&saved));
        let last = last.or_else(|_| self.values(&Saved::default()))?;
        let mut values = last.protections_omitted_by(&given);
        if values.names().next().is_some() {
            eprintln!(
                "note: cluster {} keeps its protections {}; to end one, give it another value, or run `{} --unset FLAG`",
                self.title(),
                CommandLine(values.words()),
                self.local.set_command()
            );
        }
        values.overlay(given);
        Ok(self.keeping_simulation(values))
    }

    /// Adds `--runtime hollow` where the start would, and says so. Its absence would count as a change.
    pub(super) fn keeping_simulation(&self, values: Values) -> Values {
        let record = Record { role: Role::Up, values };
        let Some(kept) = record.keeping_simulation(&self.local.data_dir) else {
            return record.values;
        };
        eprintln!(
            "note: cluster {} keeps its simulated pods; --runtime containers gives it real ones",
            self.title()
        );
        kept.values
    }

    /// The change from `old` to `new` in words; `None` if there is none.
    pub(super) fn describe_change(&self, old: &Values, new: &Values) -> Option<String> {
        let mut lasting = old.clone();
        lasting.retain(|name| !new.has(name) && name.lasts_in(&self.local.data_dir));
        let mut others = old.clone();
        others.retain(|name| !lasting.has(name));
        let words = Some(lasting.words()).filter(|words| !words.is_empty());
        let kept = words.map(|words| format!("its data directory keeps {}", CommandLine(words)));
        difference(&others, new)
            .into_iter()
            .chain(kept)
            .reduce(|first, kept| format!("{first}; {kept}"))
    }
}

/// Names the addresses of `original` that `next` lacks. The process itself tells of the API's port.
fn note_left_addresses(mut left: Values, original: &Path, next: &Record) {
    left.take(key!("secure-port"));
    let flags = addresses::take(&mut left, &next.values).words();
    if !flags.is_empty() {
        eprintln!(
            "note: this copy does not inherit {} from {}",
            CommandLine(flags),
            original.display()
        );
    }
}

/// True if the settings say nothing about the cluster itself, or only turn switches off.
pub(super) fn are_bare(values: &Values) -> bool {
    values.names().all(|name| name.belongs_to::<LogOptions>() || values.is_implied(name))
}

pub(super) fn saved_form(values: &Values) -> anyhow::Result<CommandLine> {
    for name in keys!["data-dir", "ephemeral", "memory"] {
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
    fn flags_that_only_turn_switches_off_are_bare() -> anyhow::Result<()> {
        for (line, expected) in [
            ("--ingress=false --helm-charts=false", true),
            ("--anonymous-auth=false", false),
            ("--hardened", false),
            ("--node-name=false", false),
        ] {
            let given =
                Values::read(&Role::Up.command(), &CommandLine::from(line).0, Path::new("/"))?;
            assert_eq!(are_bare(&given), expected, "{line}");
        }
        Ok(())
    }

    #[test]
    fn a_flag_replaces_all_of_its_name_and_the_change_is_told() -> anyhow::Result<()> {
        let read =
            |line| Values::read(&Role::Up.command(), &CommandLine::from(line).0, Path::new("/"));
        let saved = read("--ingress --node-label=a=1 --node-label=b=2 --nodes=3")?;
        for (given, expected) in [
            ("--nodes 3 --ingress", None),
            ("--ingress-http-port=81", Some("added --ingress-http-port=81")),
            ("--node-labels=b=2", Some("removed --node-label=a=1")),
            ("--ingress=false", Some("removed --ingress")),
            ("--nodes=2", Some("added --nodes=2; removed --nodes=3")),
        ] {
            let mut changed = saved.clone();
            changed.overlay(read(given)?);
            assert_eq!(difference(&saved, &changed).as_deref(), expected, "{given}");
        }
        Ok(())
    }
}
