//! The upkeep and the removal of a cluster's rules in other firewalls.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use super::chain::Chain;
use super::grant::Dialect;
use super::traffic::mark_of_all;
use super::{Changes, Traffic, firewalld, legacy, nft, survey};
use crate::keeper::Keeper;
use crate::{Error, Names, node_netns};

/// Checks after which a failure is tried again although no firewall has changed. The first retry comes with
/// the next check, since a firewall may have been in the middle of a reload.
const CHECKS_PER_RETRY: u32 = 12;

/// Keeps traffic admitted until it is dropped. The rules stay then, for pods that go on running.
pub struct Admission {
    _keeper: Option<Keeper>,
}

static IS_FORBIDDEN: AtomicBool = AtomicBool::new(false);

/// Keeps this process from adding rules to other firewalls: their operator wants to write them.
pub fn forbid_admission() {
    IS_FORBIDDEN.store(true, Ordering::Relaxed);
}

struct Upkeep {
    mark: String,
    traffic: Traffic,
    changes: Changes,
    /// Checks since the failures began.
    failing_for: Option<u32>,
    told: Vec<String>,
}

pub(super) struct Failure {
    firewall: String,
    cause: io::Error,
    command: String,
}

impl Admission {
    /// Admits the traffic before it returns, in place of that of the same kind. A firewall that refuses gets
    /// a warning in the log.
    pub fn start(names: &Names, traffic: &Traffic) -> Result<Self, Error> {
        if IS_FORBIDDEN.load(Ordering::Relaxed) {
            return Ok(Self { _keeper: None });
        }
        let mut upkeep = Upkeep {
            mark: traffic.mark(names),
            traffic: traffic.clone(),
            changes: Changes::default(),
            failing_for: None,
            told: vec![],
        };
        upkeep.check();
        let keeper = Keeper::start(move || upkeep.check());
        Ok(Self { _keeper: Some(keeper.map_err(Error::io("watch", "the host's firewalls"))?) })
    }
}

impl Upkeep {
    fn check(&mut self) {
        let is_due = self.failing_for.is_some_and(|checks| checks % CHECKS_PER_RETRY == 0);
        self.failing_for = self.failing_for.map(|checks| checks.wrapping_add(1));
        if !self.changes.happened() && !is_due {
            return;
        }
        // Set first, so that a panic is tried again like a failure.
        self.failing_for = self.failing_for.or(Some(0));
        let failures = reconcile(&self.mark, Some(&self.traffic));
        self.failing_for = self.failing_for.filter(|_| !failures.is_empty());
        let warnings = Vec::from_iter(failures.iter().map(Failure::warning));
        for warning in warnings.iter().filter(|warning| !self.told.contains(warning)) {
            tracing::warn!("{warning}");
        }
        self.told = warnings;
    }
}

impl Failure {
    pub(super) fn warning(&self) -> String {
        let Self { firewall, cause, command } = self;
        let advice = if command.is_empty() { "" } else { "; admit them with: " };
        format!("the firewall {firewall} may block pods: {cause}{advice}{command}")
    }
}

/// Removes all rules of a cluster from other firewalls. Goes on past a failure and returns the first.
/// Idempotent.
pub fn withdraw(names: &Names) -> Result<(), Error> {
    if node_netns::is_separate() {
        return Ok(());
    }
    let attempt = || reconcile(&mark_of_all(names), None).into_iter().next();
    // Twice, since a firewall may change between the listing and the deletion.
    match attempt().and_then(|_| attempt()) {
        Some(Failure { firewall, cause, .. }) => {
            Err(Error::io("remove rules from", firewall)(cause))
        }
        None => Ok(()),
    }
}

/// Leaves exactly the rules for `traffic` among those that have the mark.
pub(super) fn reconcile(mark: &str, traffic: Option<&Traffic>) -> Vec<Failure> {
    let mut failures = vec![];
    let unreadable =
        |name: &str, cause| Failure { firewall: name.to_owned(), cause, command: String::new() };
    let kernel = survey::open_kernel().unwrap_or_else(|cause| {
        failures.push(unreadable("nftables", cause));
        None
    });
    for (name, chains) in survey::chains(kernel.as_ref()) {
        match chains {
            Ok(all) => failures.extend(all.iter().filter_map(|it| edit(it, mark, traffic).err())),
            // Rules of ours can only be in a table whose program is installed.
            Err(cause) if traffic.is_none() && cause.kind() == io::ErrorKind::NotFound => {}
            Err(cause) => failures.push(unreadable(name, cause)),
        }
    }
    let result = kernel.map_or(Ok(()), |kernel| match traffic {
        Some(traffic) => firewalld::admit(&kernel, mark, traffic),
        None => firewalld::withdraw(&kernel, mark),
    });
    failures.extend(result.err().map(|cause| Failure {
        firewall: firewalld::NAME.to_owned(),
        cause,
        command: traffic.map(firewalld::command).unwrap_or_default(),
    }));
    failures
}

fn edit(chain: &Chain, mark: &str, traffic: Option<&Traffic>) -> Result<(), Failure> {
    let edit = chain.edit(mark, traffic);
    if edit.stale.is_empty() && edit.missing.is_empty() {
        return Ok(());
    }
    let result = match chain.dialect {
        Dialect::Nft | Dialect::Iptables => nft::apply(chain, &edit, mark),
        Dialect::Legacy => legacy::apply(chain, &edit, mark),
    };
    result.map_err(|cause| {
        let commands = Vec::from_iter(edit.missing.iter().map(|grant| chain.command(grant, mark)));
        Failure { firewall: chain.firewall(), cause, command: commands.join(" && ") }
    })?;
    if !edit.missing.is_empty() {
        tracing::debug!(
            "admitted pods in chain {} of the firewall {}",
            chain.base.name,
            chain.firewall()
        );
    }
    Ok(())
}
