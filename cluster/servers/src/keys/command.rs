//! The side of `coracle certs`: it checks, changes its own files, and then has the others follow.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, anyhow, bail, ensure};
use certs::ServerTrust;
use certs::cluster::leaves::MASTERS;
use certs::cluster::{AuthorityKind, ClusterAuthority, Layout};
use certs::rotation::{Step, min_pace};
use certs_tool::{KeyAction, KeyChange, Perform};
use client::https::Kubeconfig;
use local::control_planes::{ControlPlanes, IsolatedPlanes};
use local::data_dir::{self, Entry};
use local::nodes::Roster;

use super::order::Order;
use super::standing::{Stage, Standing, private_keys};
use crate::protocol::call;

const UNFINISHED: &str = "not all control planes have the change; run the command here again";

/// Implements [`certs_tool::ChangeKeys`].
pub fn change_keys(change: &KeyChange<'_>, perform: Perform<'_>) -> anyhow::Result<()> {
    let Some(data_dir) = change.data_dir().filter(|path| data_dir::exists(path)) else {
        return perform(change.layout);
    };
    match ControlPlanes::read(data_dir)? {
        ControlPlanes::Single => perform(change.layout)?,
        ControlPlanes::Isolated(planes) => change_isolated(&planes, change, perform)?,
        ControlPlanes::Servers(urls) => return change_servers(&urls, change, perform),
    }
    let has_nodes = data_dir::is_server(data_dir) || Roster::read(data_dir)?.count() > 1;
    let is_step = matches!(change.action, KeyAction::Rollover { .. });
    if is_step && has_nodes && data_dir::holder(data_dir).is_some() {
        await_reload();
    }
    Ok(())
}

fn change_servers(
    urls: &[String],
    change: &KeyChange<'_>,
    perform: Perform<'_>,
) -> anyhow::Result<()> {
    let perform = || perform(change.layout);
    let pki = &change.layout.pki;
    run::host::runtime::block_on(async {
        match change.action {
            KeyAction::Rollover { authorities, step } if !change.is_for_this_host => {
                Others::new(pki, urls)?.roll_over(authorities, step, &perform).await?;
            }
            KeyAction::Revoke { authority, serial, reason } if !change.is_for_this_host => {
                let order = Order::Revoke { serial: serial.to_string(), reason: reason.code() };
                Others::new(pki, urls)?.revoke(authority, &order, &perform).await?;
            }
            // A renewal concerns certificates that no other host has.
            KeyAction::Renew | KeyAction::Rollover { .. } | KeyAction::Revoke { .. } => {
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

/// Gives running control planes the time to load a step, and their nodes as much to follow them, so that the next
/// step can come at once.
fn await_reload() {
    std::thread::sleep(2 * min_pace().unsigned_abs());
}

/// The servers on other hosts.
struct Others<'a> {
    /// This server's.
    pki: &'a Path,
    /// By URL. They have their credentials from before the change, which the others still accept.
    clients: Vec<(&'a str, kube::Client)>,
}

impl<'a> Others<'a> {
    fn new(pki: &'a Path, urls: &'a [String]) -> anyhow::Result<Self> {
        let clients = urls.iter().map(|url| Ok((url.as_str(), admin_client(pki, url)?)));
        Ok(Self { pki, clients: clients.collect::<anyhow::Result<_>>()? })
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
        await_reload();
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

    async fn probe(&self, kind: AuthorityKind) -> anyhow::Result<Vec<(&'a str, Standing)>> {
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
fn admin_client(pki: &Path, url: &str) -> anyhow::Result<kube::Client> {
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
