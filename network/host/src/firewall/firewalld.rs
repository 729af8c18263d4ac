//! firewalld, whose runtime configuration gets the pods' interfaces in the zone `trusted`.
//!
//! Its settings cannot carry a comment, so those of a cluster are recorded in a file below `/run`, which
//! lasts as long as they can. `firewall-cmd` takes most of a second, and runs only when something is missing.

use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};

use super::Traffic;
use crate::nftables::{Family, Kernel};
use crate::{ipam, program};

pub const NAME: &str = "firewalld";
pub const TABLE: &str = "firewalld";
const PROGRAM: &str = "firewall-cmd";
const RECORDS: &str = "/run/coracle/firewalld";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Setting {
    Interface(String),
    Source(String),
    /// In the default zone.
    RichRule(String),
}

#[derive(Default, Serialize, Deserialize)]
struct Record {
    /// The handle of firewalld's table when all settings were in force. A reload makes a new table.
    table: Option<u64>,
    settings: Vec<Setting>,
    /// Those that the operator had made before. They stay.
    #[serde(default)]
    foreign: Vec<Setting>,
}

/// The handle of firewalld's table, if it is active with its nftables back end. With iptables as its back
/// end, it is a chain like any other.
pub fn table(kernel: &Kernel) -> io::Result<Option<u64>> {
    kernel.active_table(Family::Inet, TABLE)
}

/// True if each interface of `traffic` leads to the zone `trusted`.
pub fn trusts(kernel: &Kernel, traffic: &Traffic) -> io::Result<bool> {
    use crate::nftables::Verdict::{Goto, Jump};
    let Traffic::Pods { interfaces, .. } = traffic else { return Ok(true) };
    let mut rules = kernel.rules(Family::Inet, TABLE, None)?;
    rules.retain(
        |rule| matches!(&rule.verdict, Some(Goto(to) | Jump(to)) if to.ends_with("_trusted")),
    );
    let named = Vec::from_iter(rules.iter().flat_map(|rule| &rule.constants));
    Ok(interfaces.iter().all(|name| {
        let name = name.trim_end_matches('*').as_bytes();
        named.iter().any(|constant| constant.split(|byte| *byte == 0).next() == Some(name))
    }))
}

/// The shell command that admits `traffic` by hand.
pub fn command(traffic: &Traffic) -> String {
    let quote = |word: String| if word.contains(' ') { format!("'{word}'") } else { word };
    let line = |call: Vec<String>| {
        format!("{PROGRAM} {}", Vec::from_iter(call.into_iter().map(quote)).join(" "))
    };
    Vec::from_iter(calls("add", &settings(traffic)).map(line)).join(" && ")
}

pub fn admit(kernel: &Kernel, mark: &str, traffic: &Traffic) -> io::Result<()> {
    let Some(table) = table(kernel)? else { return Ok(()) };
    let (path, wanted) = (Path::new(RECORDS).join(mark), settings(traffic));
    let former = read(&path);
    let is_current = former.table == Some(table) && trusts(kernel, traffic)?;
    if is_current && former.settings == wanted {
        return Ok(());
    }
    let stale = without(&former.settings, &wanted);
    let missing = without(&wanted, if is_current { &former.settings } else { &[] });
    let settings = [&wanted[..], &stale].concat();
    let mut record = Record { table: None, settings, foreign: former.foreign };
    // Before the change, so that a crash leaves nothing unrecorded.
    write(&path, &record)?;
    change("remove", &without(&stale, &record.foreign))?;
    let output = change("add", &missing)?;
    let new = without(&missing, &former.settings).into_iter();
    record.foreign.extend(new.filter(|setting| was_set(setting, &output)));
    record.foreign.retain(|setting| wanted.contains(setting));
    if !trusts(kernel, traffic)? {
        return Err(io::Error::other("the pods' interfaces are not in the zone trusted"));
    }
    write(&path, &Record { table: Some(table), settings: wanted, ..record })
}

/// True if `firewall-cmd` has warned that it had the setting already. Only a cluster names its interfaces.
fn was_set(setting: &Setting, output: &str) -> bool {
    let (Setting::Source(value) | Setting::RichRule(value)) = setting else { return false };
    let mut warnings = output.lines().filter(|line| line.contains("ALREADY_"));
    warnings.any(|line| line.replace(['"', '\''], "").contains(&format!(" {value}")))
}

/// Removes the settings of all records whose name begins with `mark`.
pub fn withdraw(kernel: &Kernel, mark: &str) -> io::Result<()> {
    let entries = fs::read_dir(RECORDS).into_iter().flatten().flatten();
    let own = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(mark));
    for path in Vec::<PathBuf>::from_iter(own.map(|entry| entry.path())) {
        if table(kernel)?.is_some() {
            let Record { settings, foreign, .. } = read(&path);
            change("remove", &without(&settings, &foreign))?;
        }
        fs::remove_file(path)?;
    }
    Ok(())
}

fn settings(traffic: &Traffic) -> Vec<Setting> {
    match traffic {
        Traffic::Pods { interfaces, .. } => {
            interfaces.iter().map(|name| Setting::Interface(name.replace('*', "+"))).collect()
        }
        Traffic::Hosts { ranges, peers } | Traffic::Network { ranges, peers } => {
            let mut all = Vec::from_iter(ranges.iter().map(|it| Setting::Source(it.to_string())));
            for (peers, address) in
                peers.iter().flat_map(|it| it.addresses.iter().map(move |one| (it, one)))
            {
                let (version, protocol) =
                    (if address.is_ipv4() { 4 } else { 6 }, peers.protocol.keyword());
                all.push(Setting::RichRule(format!(
                    "rule family=ipv{version} source address={address} port port={} protocol={protocol} accept",
                    peers.port
                )));
            }
            all
        }
    }
}

fn without(these: &[Setting], others: &[Setting]) -> Vec<Setting> {
    these.iter().filter(|one| !others.contains(one)).cloned().collect()
}

/// The arguments of one call for each kind of setting, since `firewall-cmd` does not mix them.
fn calls(verb: &str, settings: &[Setting]) -> impl Iterator<Item = Vec<String>> {
    let zone = || vec!["--zone=trusted".to_owned()];
    let (mut interfaces, mut sources, mut rules) = (zone(), zone(), vec![]);
    for setting in settings {
        match setting {
            Setting::Interface(name) => interfaces.push(format!("--{verb}-interface={name}")),
            Setting::Source(range) => sources.push(format!("--{verb}-source={range}")),
            Setting::RichRule(rule) => rules.push(format!("--{verb}-rich-rule={rule}")),
        }
    }
    [interfaces, sources, rules].into_iter().filter(move |call| !call.is_empty() && *call != zone())
}

/// Returns the program's output.
fn change(verb: &str, settings: &[Setting]) -> io::Result<String> {
    // After a reload the settings are gone already.
    let is_gone = |error: &io::Error| {
        let codes = ["UNKNOWN_INTERFACE", "UNKNOWN_SOURCE", "NOT_ENABLED"];
        let output = program::failure_output(error).unwrap_or_default();
        verb == "remove" && codes.iter().any(|code| output.contains(code))
    };
    let run = |call: Vec<String>| match program::run(PROGRAM, &call) {
        Err(error) if is_gone(&error) => Ok(String::new()),
        result => result,
    };
    calls(verb, settings).map(run).collect()
}

fn read(path: &Path) -> Record {
    serde_json::from_slice(&fs::read(path).unwrap_or_default()).unwrap_or_default()
}

fn write(path: &Path, record: &Record) -> io::Result<()> {
    fs::create_dir_all(RECORDS)?;
    ipam::write(path, record).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::firewall::Peers;
    use crate::{Names, Protocol};

    #[test]
    fn traffic_becomes_commands() {
        assert_eq!(
            command(&Traffic::of_pods(&Names::of("abcd"), true)),
            "firewall-cmd --zone=trusted --add-interface=cora-abcd --add-interface=cvabcd-+"
        );
        let peers =
            Peers { addresses: vec![[192, 0, 2, 7].into()], protocol: Protocol::Tcp, port: 179 };
        let ranges = vec!["10.244.0.0/16".parse().unwrap()];
        assert_eq!(
            command(&Traffic::Hosts { ranges, peers: Some(peers) }),
            "firewall-cmd --zone=trusted --add-source=10.244.0.0/16 && firewall-cmd \
             '--add-rich-rule=rule family=ipv4 source address=192.0.2.7 port port=179 protocol=tcp accept'"
        );
    }

    #[test]
    fn the_operators_settings_are_told_by_their_warning() {
        let output =
            "Warning: ZONE_ALREADY_SET: '10.244.0.0/16' already bound to 'trusted'\nsuccess";
        for (range, expected) in
            [("10.244.0.0/16", true), ("0.244.0.0/16", false), ("fd00::/56", false)]
        {
            assert_eq!(was_set(&Setting::Source(range.to_owned()), output), expected, "{range}");
        }
    }
}
