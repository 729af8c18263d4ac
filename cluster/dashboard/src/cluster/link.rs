//! Noticing a lost server, and finding another.
//!
//! A watch is as silent on a server that is cut off as in a quiet cluster. So a read that needs the store's quorum
//! is sent each second.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use client::https::SERVERS_HEADER;
use diagnosis::Kind;
use diagnosis::read::{Error, METADATA_LIST};
use futures::FutureExt;
use futures::future::select_ok;
use http::Method;
use local::login::Credential;
use serde_json::json;

use super::server::{Server, within};
use crate::shared::Shared;

const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(3);
/// Least time between two runs of a credential plug-in, which may open a window.
const PLUGIN_INTERVAL: Duration = Duration::from_secs(30);
const MAX_SERVERS: usize = 16;

pub async fn keep(shared: Arc<Shared>) {
    publish(&shared, "connecting", "");
    let mut renewed: Option<Instant> = None;
    let mut is_lost = false;
    loop {
        let server = shared.api.server();
        let mut outcome = Ok(());
        if let Err(error) = probe(&shared, &server).await {
            let mut issued = server.login.issued.clone();
            let is_stale =
                error.code() == Some(401) || issued.as_ref().is_some_and(Credential::has_expired);
            if is_stale && renewed.is_none_or(|time| time.elapsed() > PLUGIN_INTERVAL) {
                issued = None;
                renewed = Some(Instant::now());
            }
            if !is_lost {
                publish(&shared, "lost", &error.to_string());
            }
            outcome = reconnect(&shared, issued).await;
        }
        is_lost = outcome.is_err();
        match outcome {
            Ok(()) => publish(&shared, "live", ""),
            Err(error) => publish(&shared, "lost", &format!("{error:#}")),
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

fn publish(shared: &Shared, state: &str, message: &str) {
    let server = shared.api.server();
    shared.api.is_live.send_replace(state == "live");
    shared
        .board
        .publish("link", &json!({"state": state, "server": server.url, "message": message}));
}

async fn probe(shared: &Shared, server: &Server) -> Result<(), Error> {
    let path = format!("{}?limit=1", Kind::Pod.path(Some(&shared.chosen.namespace)));
    let answer =
        match within(TIMEOUT, server.send(Method::GET, &path, METADATA_LIST, Vec::new())).await {
            Err(error) if matches!(error.code(), Some(403 | 429)) => return Ok(()),
            answer => answer?,
        };
    if let Some(Ok(list)) = answer.response.headers().get(SERVERS_HEADER).map(|list| list.to_str())
    {
        let urls =
            list.split_terminator(',').take(MAX_SERVERS).map(|server| format!("https://{server}"));
        shared.api.listed.send_replace(urls.collect());
    }
    within(TIMEOUT, answer.bytes()).await.map(drop)
}

/// The kubeconfig is read again, since a restart or a rotation may have changed it. Each server has to show a
/// certificate of the cluster's authority before it gets the credentials.
async fn reconnect(shared: &Shared, issued: Option<Credential>) -> anyhow::Result<()> {
    let selection = shared.chosen.selection.clone();
    let login = base::task::spawn_blocking(move || selection.reread()?.log_in(issued)).await??;
    let mut urls = shared.api.listed.borrow().clone();
    urls.retain(|url| login.is_pinned && *url != login.url);
    urls.insert(0, login.url.clone());
    let servers: Vec<_> =
        urls.into_iter().map(|url| Arc::new(Server::new(url, login.clone()))).collect();

    // The Store view can go on with any server that answers, before there is a quorum.
    let mut greetings = Vec::new();
    let mut probes = Vec::new();
    for server in &servers {
        greetings.push(
            async move { within(TIMEOUT, server.greet()).await.map(|()| server.clone()) }.boxed(),
        );
        probes.push(async move { probe(shared, server).await.map(|()| server.clone()) }.boxed());
    }
    let greeted = select_ok(greetings).await.map(|(server, _)| server);
    shared.api.switch_to(greeted.as_ref().unwrap_or(&servers[0]).clone());
    greeted?;
    let (server, _) = select_ok(probes)
        .await
        .ok()
        .context("the server runs but cannot read from the store, which may have no majority")?;
    shared.api.switch_to(server);
    Ok(())
}
