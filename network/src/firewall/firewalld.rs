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
    // Before the change, so that a crash leaves nothing unrecorded.
    write(&path, &Record { table: None, settings: [&wanted[..], &stale].concat() })?;
    change("remove", &stale)?;
    change("add", &missing)?;
    if !trusts(kernel, traffic)? {
        return Err(io::Error::other("the pods' interfaces are not in the zone trusted"));
    }
    write(&path, &Record { table: Some(table), settings: wanted })
}

/// Removes the settings of all records whose name begins with `mark`.
pub fn withdraw(kernel: &Kernel, mark: &str) -> io::Result<()> {
    let entries = fs::read_dir(RECORDS).into_iter().flatten().flatten();
    let own = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(mark));
    for path in Vec::<PathBuf>::from_iter(own.map(|entry| entry.path())) {
        if table(kernel)?.is_some() {
            change("remove", &read(&path).settings)?;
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

fn change(verb: &str, settings: &[Setting]) -> io::Result<()> {
    // After a reload the settings are gone already.
    let is_gone = |error: &io::Error| {
        let codes = ["UNKNOWN_INTERFACE", "UNKNOWN_SOURCE", "NOT_ENABLED"];
        verb == "remove" && codes.iter().any(|code| error.to_string().contains(code))
    };
    calls(verb, settings).try_for_each(|call| match program::run(PROGRAM, &call) {
        Err(error) if !is_gone(&error) => Err(error),
        Ok(_) | Err(_) => Ok(()),
    })
}

fn read(path: &Path) -> Record {
    serde_json::from_slice(&fs::read(path).unwrap_or_default()).unwrap_or_default()
}

fn write(path: &Path, record: &Record) -> io::Result<()> {
    fs::create_dir_all(RECORDS)?;
    ipam::write(path, record).map_err(io::Error::other)
}
