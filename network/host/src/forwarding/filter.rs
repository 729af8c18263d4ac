//! The tables of this process's clusters, from their start to the removal of their interfaces.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ipnet::IpNet;

use super::note::{self, FAMILIES};
use super::rules::{self, GUESTS};
use crate::keeper::Keeper;
use crate::link::Netlink;
use crate::nftables::{self, Family, Table};
use crate::{Error, Names, PodSettings, node_netns};

/// A static, because [`crate::cleanup`] has to end the repairs and knows a cluster by its names alone.
static KEPT: Mutex<Vec<Kept>> = Mutex::new(Vec::new());

struct Kept {
    names: Names,
    filter: Arc<Mutex<Filter>>,
    _keeper: Keeper,
}

struct Filter {
    names: Names,
    ranges: Vec<IpNet>,
    directory: PathBuf,
    /// The families and [`PodSettings::direct`] of the last write, if that has succeeded.
    written: Option<(Vec<Family>, bool)>,
    tables: Vec<Table>,
    /// The last failure in the log.
    told: Option<String>,
}

/// Restricts forwarding, unless the host forwarded before the first cluster. To be called before forwarding is
/// turned on. `ranges` are those of the node's pods, and `directory` has its [`PodSettings`]. The rules are
/// repaired until [`crate::cleanup`], and outlive the process.
pub fn restrict(names: &Names, ranges: Vec<IpNet>, directory: &Path) -> Result<(), Error> {
    if node_netns::is_separate() {
        return Ok(());
    }
    let noted = note::read()?;
    let is_used = |family| ranges.iter().any(|range| Family::of(range.addr()) == family);
    let is_ours =
        |family: &Family| noted.contains(family) || is_used(*family) && note::is_off(*family);
    let families = Vec::from_iter(FAMILIES.into_iter().filter(is_ours));
    if families.is_empty() {
        // The operator may have removed the note since the last start.
        return remove_tables(names, &FAMILIES);
    }
    if families != noted {
        note::write(&families)?;
    }
    let mut filter = Filter {
        names: names.clone(),
        ranges,
        directory: directory.to_owned(),
        written: None,
        tables: vec![],
        told: None,
    };
    filter.repair();
    let filter = Arc::new(Mutex::new(filter));
    let shared = filter.clone();
    let keeper = Keeper::start(move || lock(&shared).repair());
    let keeper = keeper.map_err(Error::io("watch", table_name(names)))?;
    let mut kept = lock(&KEPT);
    kept.retain(|other| other.names != *names);
    kept.push(Kept { names: names.clone(), filter, _keeper: keeper });
    Ok(())
}

/// Takes up a change of [`PodSettings`] at once.
pub fn refresh() {
    lock(&KEPT).iter().for_each(|kept| lock(&kept.filter).repair());
}

/// True if a filter of this process is in force.
pub fn is_restricted() -> bool {
    lock(&KEPT).iter().any(|kept| !lock(&kept.filter).tables.is_empty())
}

/// Removes the filter of a cluster whose interfaces are gone. After the last cluster, turns off the forwarding
/// that a cluster has turned on, unless another program has come to need it. Idempotent.
pub fn release(names: &Names) -> Result<(), Error> {
    lock(&KEPT).retain(|kept| kept.names != *names);
    if node_netns::is_separate() {
        return Ok(());
    }
    let (noted, links) = (note::read()?, Netlink::open()?.links()?);
    if !noted.is_empty() && links.iter().all(|link| Names::owner_of(&link.name).is_none()) {
        let is_guest =
            |name: &str| GUESTS.iter().any(|one| name.starts_with(one.trim_end_matches('*')));
        match links.iter().find(|link| is_guest(&link.name)) {
            Some(guest) => tracing::warn!(
                "forwarding stays on for {}, and is no longer filtered; `sysctl net.ipv4.ip_forward=0` ends it",
                guest.name
            ),
            None => noted.into_iter().try_for_each(note::turn_off)?,
        }
        note::write(&[])?;
    }
    remove_tables(names, &FAMILIES)
}

impl Filter {
    fn repair(&mut self) {
        let failure = self.write().err().map(|error| error.to_string());
        if let Some(error) = failure.as_ref().filter(|_| failure != self.told) {
            tracing::warn!(
                error,
                "this host also forwards packets for other machines, without a filter"
            );
        }
        self.told = failure;
    }

    /// Does nothing if the rules are current and intact.
    fn write(&mut self) -> Result<(), Error> {
        let wanted = (note::read()?, PodSettings::read(&self.directory).direct);
        if self.written.as_ref() == Some(&wanted) && self.tables.iter_mut().all(Table::is_intact) {
            return Ok(());
        }
        self.written = None;
        self.tables.clear();
        let (name, closed) = (table_name(&self.names), (!wanted.1).then_some(&self.ranges[..]));
        let write = |family: &Family| -> io::Result<Table> {
            let mut table = Table::open(*family, &name)?;
            rules::stage(&mut table, *family, &self.names, closed);
            table.commit()?;
            Ok(table)
        };
        let tables = wanted.0.iter().map(write).collect::<io::Result<Vec<_>>>();
        self.tables = tables.map_err(Error::io("write the nftables table", name))?;
        let others = Vec::from_iter(FAMILIES.into_iter().filter(|one| !wanted.0.contains(one)));
        remove_tables(&self.names, &others)?;
        self.written = Some(wanted);
        Ok(())
    }
}

fn table_name(names: &Names) -> String {
    format!("{}-forwarding", names.nft_table())
}

fn remove_tables(names: &Names, families: &[Family]) -> Result<(), Error> {
    let name = table_name(names);
    let removed = families.iter().try_for_each(|family| nftables::delete_table(*family, &name));
    removed.map_err(Error::io("remove", name))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
