//! The waits for the running control planes and nodes around a change of keys.
//!
//! A switch locks out whoever does not trust the new CA, and a retirement whoever has a certificate of the old one.
//! Both are therefore refused until all have followed the step before. No node can hold up a revocation.
//! The steps of `--pace` go by the clock, so such a rollover begins only if all nodes are there to follow.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use base::order::CollectOrdered;
use certs::cluster::AuthorityKind;
use certs::rotation::{REVOCATION_LISTS, Step};
use certs::x509::Certificate;
use certs_tool::{KeyAction, KeyChange};
use local::control_planes::{ControlPlane, ControlPlanes};
use local::data_dir::{self, Entry};
use local::nodes::Roster;
use run::up::node_trust::signer;
use run_process::host::runtime::block_on;

use super::command::{Others, admin_client};
use super::loaded::is_loaded;
use super::nodes::Goal;
use super::standing::{Stage, Standing};

/// Longer than a node that has just died stays Ready.
const TIMEOUT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(300);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
const MAX_NAMED: usize = 20;

/// A control plane or a node that has not followed.
pub struct Laggard {
    /// A clause that names it and tells why.
    pub text: String,
    /// True if waiting does not help.
    pub is_down: bool,
}

pub struct Followers<'a> {
    pki: PathBuf,
    /// The control planes that run on this machine.
    planes: Vec<ControlPlane>,
    /// The URLs of the other servers that the change reaches.
    servers: &'a [String],
    /// `None` while the cluster is stopped.
    api: Option<String>,
    /// The stopped nodes of this machine, which join again at their next start.
    stopped: BTreeSet<String>,
    may_have_agents: bool,
}

impl<'a> Followers<'a> {
    pub fn find(
        data_dir: &Path,
        all: &'a ControlPlanes,
        change: &KeyChange<'_>,
    ) -> anyhow::Result<Self> {
        let own = ControlPlane { name: "this host".to_owned(), data_dir: data_dir.to_owned() };
        let mut planes = vec![own];
        let mut servers: &[String] = &[];
        match all {
            ControlPlanes::Isolated(isolated) => planes = isolated.all().cloned().collect(),
            ControlPlanes::Servers(urls) if !change.is_for_this_host => servers = urls,
            ControlPlanes::Single | ControlPlanes::Servers(_) => {}
        }
        let data_dir = planes[0].data_dir.clone();
        let roster = Roster::read(&data_dir)?;
        let members = roster.members().into_iter().filter(|(_, member)| member.stopped);
        let stopped = members.map(|(number, _)| roster.name(number)).collect_set();
        // The lock of the first isolated control plane's directory is the machine's.
        planes.retain(|one| {
            data_dir::holder(&one.data_dir).is_some() && !stopped.contains(&one.name)
        });
        let api = data_dir::running(&data_dir).map(|running| running.apiserver);
        let api = api.or_else(|| servers.first().cloned());
        let may_have_agents = data_dir::is_server(&data_dir) && roster.isolated.is_none();
        Ok(Self { pki: Entry::Pki.at(&data_dir), planes, servers, api, stopped, may_have_agents })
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
            KeyAction::Rollover { authorities, .. } => self.wait(authorities, None)?,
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
        let kind = AuthorityKind::Kubernetes;
        let read = |name: &str| base::textfile::read(&self.pki.join(name));
        let stage = Standing::read(&self.pki, kind)?.stage;
        if step == Step::Announce && stage != Stage::Switched {
            return Ok(Some(Goal::Answers));
        }
        if step == Step::Switch && stage == Stage::Announced {
            let successor = Certificate::from_pem(&read("ca.next.crt")?)?;
            return Ok(Some(Goal::Trusts(Box::new(successor))));
        }
        if step == Step::Retire && stage == Stage::Switched {
            let mut former = Certificate::all_from_pem(&read("ca.crt")?)?;
            // Without a key, the first CA stays.
            let kept = signer(&self.pki, kind).or_else(|| former.first().cloned());
            former.retain(|one| Some(one) != kept.as_ref());
            return Ok(Some(Goal::HasLeft(former)));
        }
        Ok(None)
    }

    /// Waits until the control planes have loaded `kinds` and the nodes have reached `goal`. Describes the rest.
    fn wait(&self, kinds: &[AuthorityKind], goal: Option<&Goal>) -> anyhow::Result<Option<String>> {
        let Some(api) = &self.api else { return Ok(None) };
        block_on(async {
            let admin = admin_client(&self.pki, api).context("cannot ask the cluster")?;
            let others = Others::new(&self.pki, self.servers)?;
            let mut done = self.stopped.clone();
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
                if laggards.iter().all(|one| one.is_down) || begun.elapsed() >= TIMEOUT {
                    return Ok((!laggards.is_empty()).then(|| describe(&laggards)));
                }
                if reported.elapsed() >= PROGRESS_INTERVAL {
                    let left = TIMEOUT.saturating_sub(begun.elapsed()).as_secs();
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
            let local = self.planes.iter().filter(|plane| !is_loaded(&plane.pki(), kind));
            names.extend(local.map(|plane| plane.name.clone()));
            match others.not_loaded(kind).await {
                Ok(urls) => names.extend(urls.iter().map(|url| format!("server {url}"))),
                Err(error) => return vec![Laggard { text: format!("{error:#}"), is_down: true }],
            }
        }
        let texts = names.iter().map(|name| format!("{name} has not loaded the last step"));
        texts.map(|text| Laggard { text, is_down: false }).collect()
    }
}

fn describe(laggards: &[Laggard]) -> String {
    let mut texts: Vec<_> = laggards.iter().take(MAX_NAMED).map(|one| one.text.clone()).collect();
    if laggards.len() > MAX_NAMED {
        texts.push(format!("and {} more", laggards.len() - MAX_NAMED));
    }
    texts.join("; ")
}
