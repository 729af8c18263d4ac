//! The waits for the running control planes and nodes around a change of keys.
//!
//! A switch locks out whoever does not trust the new CA, and a retirement whoever has a certificate of the old one.
//! Both are therefore refused until all have followed the step before. No node can hold up a revocation.
//! A rollover with `--pace` begins only if all nodes are there to follow, and [`run::up::rollover`] checks its steps.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use certs::cluster::AuthorityKind;
use certs::rotation::{REVOCATION_LISTS, Step};
use certs_tool::{KeyAction, KeyChange};
use local::control_planes::ControlPlanes;
use local::data_dir::{self, Entry};
use run::up::rollover::{FOLLOW_TIMEOUT, Goal, Laggard, Machine, describe, set_forced};
use run_process::host::runtime::block_on;

use super::command::{Others, admin_client};
use super::standing::{Stage, Standing};

const PAUSE: Duration = Duration::from_millis(300);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

pub struct Followers<'a> {
    pki: PathBuf,
    machine: Machine,
    /// The URLs of the other servers that the change reaches.
    servers: &'a [String],
    /// `None` while the cluster is stopped.
    api: Option<String>,
    may_have_agents: bool,
}

impl<'a> Followers<'a> {
    pub fn find(
        data_dir: &Path,
        all: &'a ControlPlanes,
        change: &KeyChange<'_>,
    ) -> anyhow::Result<Self> {
        let servers: &[String] = match all {
            ControlPlanes::Servers(urls) if !change.is_for_this_host => urls,
            ControlPlanes::Single | ControlPlanes::Isolated(_) | ControlPlanes::Servers(_) => &[],
        };
        let machine = Machine::read(data_dir, all)?;
        let api = data_dir::running(&machine.data_dir).map(|running| running.apiserver);
        let api = api.or_else(|| servers.first().cloned());
        let may_have_agents = data_dir::is_server(&machine.data_dir);
        Ok(Self { pki: Entry::Pki.at(&machine.data_dir), machine, servers, api, may_have_agents })
    }

    /// Refuses a step that would lock somebody out.
    pub fn before(&self, action: KeyAction<'_>) -> anyhow::Result<()> {
        let KeyAction::Rollover { authorities, step, is_paced, is_forced } = action else {
            return Ok(());
        };
        if step == Step::Announce && !is_paced {
            return Ok(());
        }
        // A server that is down has a refusal of its own, which --force does not lift.
        if let Some(&kind) = authorities.first().filter(|_| !self.servers.is_empty()) {
            block_on(async { Others::new(&self.pki, self.servers)?.probe(kind).await.map(drop) })?;
        }
        let concerns_nodes = authorities.contains(&AuthorityKind::Kubernetes);
        let goal = if concerns_nodes { self.goal_before(step)? } else { None };
        let subject = if is_paced {
            "the steps of --pace".to_owned()
        } else {
            format!("the step {}", step.name())
        };
        if goal.is_some() && self.api.is_none() && self.may_have_agents {
            ensure!(
                is_forced,
                "nothing was changed, because this server is stopped, and {subject} could lock its agents \
                 out. Start the server and repeat the command, or add --force and join any agents anew"
            );
            eprintln!(
                "warning: this server is stopped; an agent that misses a step has to join anew"
            );
        }
        let Some(behind) = self.wait(authorities, goal.as_ref())? else { return Ok(()) };
        ensure!(
            is_forced,
            "nothing was changed, because {subject} could lock these out: {behind}. If nodes are down, \
             repeat the command once they run, delete those that are gone for good, or add --force and join them \
             anew"
        );
        eprintln!("warning: these may be locked out until they join anew: {behind}");
        Ok(())
    }

    /// Returns once the change is in effect, or names those for which it is not.
    pub fn after(&self, action: KeyAction<'_>) -> anyhow::Result<()> {
        let behind = match action {
            KeyAction::Rollover { authorities, is_paced, is_forced, .. } => {
                if authorities.contains(&AuthorityKind::Kubernetes) {
                    set_forced(&self.pki, is_paced && is_forced)?;
                }
                self.wait(authorities, None)?
            }
            KeyAction::Revoke { authority: AuthorityKind::Kubernetes, .. } => {
                let lists = base::textfile::read(&self.pki.join(REVOCATION_LISTS))?;
                self.wait(&[], Some(&Goal::Rejects(lists)))?
            }
            KeyAction::Renew | KeyAction::Revoke { .. } => None,
        };
        if let Some(behind) = behind {
            eprintln!("warning: the change is made, but these have yet to follow: {behind}");
        }
        Ok(())
    }

    /// `None` for a step that is out of order, and for a repeated switch.
    fn goal_before(&self, step: Step) -> anyhow::Result<Option<Goal>> {
        let stage = Standing::read(&self.pki, AuthorityKind::Kubernetes)?.stage;
        let is_next = match step {
            Step::Announce => stage != Stage::Switched,
            Step::Switch => stage == Stage::Announced,
            Step::Retire => stage == Stage::Switched,
        };
        is_next.then(|| Goal::before(&self.pki, step)).transpose()
    }

    /// Waits until the control planes have loaded `kinds` and the nodes have reached `goal`. Describes the rest.
    fn wait(&self, kinds: &[AuthorityKind], goal: Option<&Goal>) -> anyhow::Result<Option<String>> {
        let Some(api) = &self.api else { return Ok(None) };
        block_on(async {
            let admin = admin_client(&self.pki, api).context("cannot ask the cluster")?;
            let others = Others::new(&self.pki, self.servers)?;
            let mut done = self.machine.stopped.clone();
            let begun = Instant::now();
            let mut reported = begun;
            loop {
                let mut laggards = self.lagging_planes(&others, kinds).await;
                if let Some(goal) = goal {
                    laggards.extend(goal.laggards(&admin, &mut done).await.unwrap_or_else(
                        |error| {
                            let text = format!("the nodes cannot be listed ({error})");
                            vec![Laggard { text, is_down: true }]
                        },
                    ));
                }
                if laggards.iter().all(|one| one.is_down) || begun.elapsed() >= FOLLOW_TIMEOUT {
                    return Ok((!laggards.is_empty()).then(|| describe(&laggards)));
                }
                if reported.elapsed() >= PROGRESS_INTERVAL {
                    let left = FOLLOW_TIMEOUT.saturating_sub(begun.elapsed()).as_secs();
                    eprintln!("waiting up to {left}s: {}", describe(&laggards));
                    reported = Instant::now();
                }
                tokio::time::sleep(PAUSE).await;
            }
        })
    }

    async fn lagging_planes(&self, others: &Others<'_>, kinds: &[AuthorityKind]) -> Vec<Laggard> {
        let mut names = BTreeSet::new();
        for &kind in kinds {
            names.extend(self.machine.not_loaded(kind));
            match others.not_loaded(kind).await {
                Ok(urls) => names.extend(urls.iter().map(|url| format!("server {url}"))),
                Err(error) => return vec![Laggard { text: format!("{error:#}"), is_down: true }],
            }
        }
        names.into_iter().map(Laggard::not_loaded).collect()
    }
}
