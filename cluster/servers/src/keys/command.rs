//! The side of `coracle certs`: it checks, changes its own files, and then has the others follow.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, anyhow, bail, ensure};
use certs::ServerTrust;
use certs::cluster::leaves::MASTERS;
use certs::cluster::{AuthorityKind, ClusterAuthority, Layout};
use certs::rotation::Step;
use certs_tool::{KeyAction, KeyChange, Perform};
use client::https::Kubeconfig;
use futures::future::BoxFuture;
use local::control_planes::{ControlPlanes, IsolatedPlanes};
use local::data_dir::{self, Entry};
use run::up::rollover::{Laggard, Servers};
use run_process::control::Refusal;

use super::followers::Followers;
use super::order::Order;
use super::standing::{Stage, Standing, private_keys};
use crate::protocol::call;

const UNFINISHED: &str = "not all control planes have the change; run the command here again";

/// Implements [`certs_tool::ChangeKeys`].
pub fn change_keys(change: &KeyChange<'_>, perform: Perform<'_>) -> anyhow::Result<()> {
    let Some(data_dir) = change.data_dir().filter(|path| data_dir::exists(path)) else {
        return perform(change.layout);
    };
    let planes = ControlPlanes::read(data_dir)?;
    let followers = Followers::find(data_dir, &planes, change)?;
    followers.before(change.action)?;
    match &planes {
        ControlPlanes::Single => perform(change.layout)?,
        ControlPlanes::Isolated(planes) => change_isolated(planes, change, perform)?,
        ControlPlanes::Servers(urls) => change_servers(urls, change, perform)?,
    }
    followers.after(change.action)
}

fn change_servers(
    urls: &[String],
    change: &KeyChange<'_>,
    perform: Perform<'_>,
) -> anyhow::Result<()> {
    let perform = || perform(change.layout);
    let pki = &change.layout.pki;
    run_process::host::runtime::block_on(async {
        match change.action {
            KeyAction::Rollover { authorities, step, .. } if !change.is_for_this_host => {
                Others::new(pki, urls)?.roll_over(authorities, step, &perform).await?;
            }
            KeyAction::Revoke { authority, serial, reason } if !change.is_for_this_host => {
                let order = Order::Revoke { serial: serial.to_string(), reason: reason.code() };
                Others::new(pki, urls)?.revoke(authority, &order, &perform).await?;
            }
            KeyAction::Renew => {
                perform()?;
                eprintln!(
                    "note: only this server has new certificates. Each of the others ({}) renews its own \
                     before they expire; to replace them now, run this command there too",
                    urls.join(", ")
                );
                return Ok(());
            }
            KeyAction::Rollover { .. } | KeyAction::Revoke { .. } => {
                perform()?;
                eprintln!("note: this has changed only this server, and not {}", urls.join(", "));
                return Ok(());
            }
        }
        eprintln!("note: all {} servers have the change", urls.len() + 1);
        Ok(())
    })
}

fn change_isolated(
    planes: &IsolatedPlanes,
    change: &KeyChange<'_>,
    perform: Perform<'_>,
) -> anyhow::Result<()> {
    planes.share_keys().context("the change has not begun")?;
    let first = planes.first.pki();
    let is_named = local::files::is_same(&first, &change.layout.pki);
    let layout = if is_named { change.layout.clone() } else { Layout::beside(&first) };
    // One authority may refuse a step that the others have taken.
    let performed = perform(&layout);
    planes.share_keys().context(UNFINISHED)?;
    performed?;
    if matches!(change.action, KeyAction::Renew) {
        for other in planes.joined() {
            eprintln!("on {}:", other.name);
            perform(&Layout::beside(&other.pki())).context(UNFINISHED)?;
        }
    }
    Ok(())
}

/// Implements [`run::up::rollover::AskServers`].
pub fn ask_servers(
    pki: PathBuf,
    urls: Vec<String>,
    kind: AuthorityKind,
    step: Step,
) -> BoxFuture<'static, anyhow::Result<Servers>> {
    Box::pin(async move {
        let others = Others::new(&pki, &urls)?;
        let answers = others.send(kind, &Order::Probe).await;
        // An earlier release takes its steps by the clock. Waiting for it would split the servers' trust.
        if answers.as_ref().is_err_and(is_from_earlier_release) {
            return Ok(Servers { laggards: Vec::new(), is_taken: true });
        }
        let answers = answers.context("it waits until every server is up or is removed")?;
        let own = Standing::read(&pki, kind)?;
        let mut servers = Servers::default();
        for (url, other) in answers {
            if let Some(obstacle) = own.obstacle(&other, step) {
                let text = format!("server {url} ({obstacle})");
                servers.laggards.push(Laggard { text, is_down: false });
            } else if other.stage == Stage::after(step) {
                servers.is_taken = true;
            } else if !other.is_loaded {
                servers.laggards.push(Laggard::not_loaded(format!("server {url}")));
            }
        }
        Ok(servers)
    })
}

/// Earlier releases lack the route for changes of keys.
fn is_from_earlier_release(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Refusal>().is_some_and(|refusal| refusal.code == 404)
}

/// The servers on other hosts.
pub struct Others<'a> {
    /// This server's.
    pki: &'a Path,
    /// By URL. They have their credentials from before the change, which the others still accept.
    clients: Vec<(&'a str, kube::Client)>,
}

impl<'a> Others<'a> {
    pub fn new(pki: &'a Path, urls: &'a [String]) -> anyhow::Result<Self> {
        let clients = urls.iter().map(|url| Ok((url.as_str(), admin_client(pki, url)?)));
        Ok(Self { pki, clients: clients.collect::<anyhow::Result<_>>()? })
    }

    /// The URLs of those that have yet to act on the last step.
    pub async fn not_loaded(&self, kind: AuthorityKind) -> anyhow::Result<Vec<&'a str>> {
        if self.clients.is_empty() {
            return Ok(Vec::new());
        }
        let answers = self.send(kind, &Order::Probe).await?.into_iter();
        Ok(answers.filter(|(_, standing)| !standing.is_loaded).map(|(url, _)| url).collect())
    }

    async fn roll_over(
        &self,
        authorities: &[AuthorityKind],
        step: Step,
        perform: &dyn Fn() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        for &kind in authorities {
            let own = Standing::read(self.pki, kind)?;
            for (url, other) in self.probe(kind).await? {
                if let Some(obstacle) = own.obstacle(&other, step) {
                    bail!(
                        "nothing was changed: the CA {} of server {url}: {obstacle}",
                        kind.name()
                    );
                }
            }
        }
        // One authority may refuse a step that the others have taken.
        let performed = perform();
        for &kind in authorities {
            if Standing::read(self.pki, kind)?.stage == Stage::after(step) {
                self.send(kind, &Order::step(self.pki, kind, step)?).await.context(UNFINISHED)?;
            }
        }
        performed
    }

    async fn revoke(
        &self,
        kind: AuthorityKind,
        order: &Order,
        perform: &dyn Fn() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        self.probe(kind).await?;
        perform()?;
        self.send(kind, order).await.map(drop).context(UNFINISHED)
    }

    pub async fn probe(&self, kind: AuthorityKind) -> anyhow::Result<Vec<(&'a str, Standing)>> {
        self.send(kind, &Order::Probe).await.map_err(|error| {
            anyhow!(
                "nothing was changed: {error:#}. Every server must be up and run this release, or be \
                 removed; to change this host alone, name its files with --cert-dir {}",
                self.pki.display()
            )
        })
    }

    /// Returns the answers by URL.
    async fn send(
        &self,
        kind: AuthorityKind,
        order: &Order,
    ) -> anyhow::Result<Vec<(&'a str, Standing)>> {
        let has_key = !private_keys(self.pki, kind.path())?.is_empty();
        ensure!(has_key, "the key of the CA {} is not here", kind.name());
        let body = serde_json::to_vec(&order.sign(self.pki, kind)?)?;
        let mut answers = Vec::new();
        for (url, client) in &self.clients {
            let answer = call(client, "POST", "key-changes", body.clone()).await;
            let answer = answer.with_context(|| format!("server {url}"))?;
            answers.push((*url, serde_json::from_str(&answer)?));
        }
        Ok(answers)
    }
}

/// Prefers a new certificate, because that of the administrator's kubeconfig may be revoked, or a step behind.
pub fn admin_client(pki: &Path, url: &str) -> anyhow::Result<kube::Client> {
    let authority = ClusterAuthority::read(pki, AuthorityKind::Kubernetes, &Default::default())?;
    let Some(authority) = authority.filter(|authority| !authority.is_external()) else {
        let mut admin = Kubeconfig::read(&Entry::Kubeconfig.at(base::file::parent(pki)))?;
        url.clone_into(&mut admin.server);
        return Ok(admin.client("coracle")?);
    };
    let pair = authority.issue_client("coracle-certs", &[MASTERS])?;
    let tls = certs::client_config_trusting(ServerTrust::Pem(authority.roots_pem()), Some(&pair))?;
    client::https::client(url, Arc::new(tls).into(), None, "coracle").map_err(anyhow::Error::msg)
}
