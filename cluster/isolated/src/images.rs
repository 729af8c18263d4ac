//! The machine's side of the [requests for images](container_runtime::image::machine) that its nodes make.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use container_runtime::image::machine::{self, Answer, KEPT_LOGIN, MAX_LINE_BYTES, Pull, Request};
use container_runtime::image::{self, Credentials, Delivery, Reference, Registries, Store};
use ipnet::IpNet;
use kubelet_lite::checkpoint::blocking;
use kubelet_lite::pod::credentials::{NodeCredentials, PullCredentials};
use kubelet_lite::runtime::PullAuth;
use local::data_dir::{Entry, images_path};
use network::cidr::DEFAULT_CLUSTER_CIDR;
use network::isolation;
use run_process::host::socket;
use run_process::supervisor::Stage;
use settings::cluster::Settings;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Requests that are served at a time. Further ones wait in the kernel's queue.
const MAX_REQUESTS: usize = 128;
/// Time for a node to send its request, and to name the image that it has got. It may be paused.
const NODE_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause after a failed `accept`, which is for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

struct Puller {
    cluster: Store,
    shared: Store,
    registries: Registries,
    logins: NodeCredentials,
    /// The place of a `config.json` that is for this cluster alone.
    kubelet: PathBuf,
    reach: Reach,
}

/// The facts that decide whether a pull is the machine's or the node's own.
struct Reach {
    /// The networks of nodes, pods and Services. The same addresses are other hosts' on the machine.
    inside: Vec<IpNet>,
    /// The machine's settings that the nodes see.
    shown: Vec<PathBuf>,
}

impl Reach {
    /// `resolves_first` tells that the machine has an address for the first of the pull's hosts.
    fn is_nodes_own(&self, pull: &Pull, resolves_first: bool) -> bool {
        let is_inside = |ip: &IpAddr| self.inside.iter().any(|range| range.contains(ip));
        let is_shown = |path: &PathBuf| self.shown.iter().any(|shown| path.starts_with(shown));
        !pull.settings.iter().all(is_shown)
            || pull.hosts.iter().flat_map(|(_, addresses)| addresses).any(is_inside)
            || (!resolves_first && pull.hosts.first().is_some_and(|(_, known)| !known.is_empty()))
    }
}

pub(crate) fn serve(stage: &Stage, options: &Settings, data_dir: &Path) -> anyhow::Result<()> {
    let cluster = Store::open_for_nodes(&images_path(data_dir))?;
    let flags = &options.containers.registries;
    let pods = options.parts.controllers.pod_ranges().unwrap_or(DEFAULT_CLUSTER_CIDR.into());
    let ipv4 = [isolation::nodes(), pods.ipv4, options.service_ranges.v4()].map(IpNet::from);
    let ipv6 =
        [pods.ipv6, options.service_ranges.get().v6()].into_iter().flatten().map(IpNet::from);
    let puller = Puller {
        shared: cluster.shared().context("its images are gone")?.clone(),
        cluster,
        registries: flags.for_pulls(data_dir)?,
        logins: flags.credentials(),
        kubelet: Entry::Kubelet.at(data_dir),
        reach: Reach {
            inside: ipv4.into_iter().chain(ipv6).collect(),
            shown: crate::machine::pull_settings(options),
        },
    };
    let path = crate::plan::sockets(data_dir).join(machine::SOCKET);
    let (listener, bound) =
        socket::listen(&path).with_context(|| format!("cannot listen on {}", path.display()))?;
    stage.vital("machine-images", |stop| {
        stop.clone().run_until_cancelled_owned(async move {
            let _bound = bound;
            accept(&listener, Arc::new(puller), stop).await;
        })
    });
    Ok(())
}

async fn accept(listener: &UnixListener, puller: Arc<Puller>, stop: CancellationToken) {
    let mut requests = JoinSet::new();
    loop {
        tokio::select! {
            Some(_) = requests.join_next() => {}
            accepted = listener.accept(), if requests.len() < MAX_REQUESTS => match accepted {
                // The node reports a failure.
                Ok((node, _)) => drop(requests.spawn(puller.clone().answer(node, stop.clone()))),
                Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
            },
        }
    }
}

impl Puller {
    async fn answer(
        self: Arc<Self>,
        mut node: UnixStream,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let (mut line, mut input) =
            (String::new(), BufReader::new((&mut node).take(MAX_LINE_BYTES)));
        tokio::time::timeout(NODE_TIMEOUT, input.read_line(&mut line)).await??;
        let mut delivery = None;
        let answer = match serde_json::from_str(&line)? {
            Request::Logins { image } => self.logins(&Reference::parse(&image)?).await,
            Request::GiveBack { ids } => {
                self.trim(ids).await;
                Answer::Done
            }
            Request::Pull(pull) if self.declines(&pull).await => Answer::Declined,
            Request::Pull(pull) => match self.clone().pull(pull, stop).await.context("stopped")? {
                Ok(pulled) => Answer::Pulled(Box::new(delivery.insert(pulled).images[0].clone())),
                Err(error) => Answer::Failed {
                    reason: error.to_string(),
                    depends_on_credentials: error.depends_on_credentials(),
                },
            },
        };
        node.write_all(&machine::line(&answer)).await?;
        if let Some(delivery) = delivery {
            let _ = tokio::time::timeout(NODE_TIMEOUT, node.read_u8()).await;
            let cluster = self.cluster.clone();
            let link = move || {
                let linked = cluster.link(&delivery.images);
                drop(delivery);
                linked
            };
            if let Err(error) = blocking(link).await {
                tracing::warn!(%error, "the data directory lacks a pulled image");
            }
            self.trim(Vec::new()).await;
        }
        Ok(())
    }

    async fn declines(&self, pull: &Pull) -> bool {
        let resolves_first = match pull.hosts.first() {
            Some((host, known)) if !known.is_empty() => !machine::resolve(host).await.is_empty(),
            Some(_) | None => false,
        };
        self.reach.is_nodes_own(pull, resolves_first)
    }

    /// `None` if the cluster stops meanwhile.
    async fn pull(
        self: Arc<Self>,
        pull: Pull,
        stop: CancellationToken,
    ) -> Option<Result<Delivery, image::Error>> {
        let runtime = tokio::runtime::Handle::current();
        let work = async move || {
            if pull.suspects_damage {
                self.shared.suspect_damage();
            }
            let image = Reference::parse(&pull.image)?;
            let credentials = self.credentials(&image, pull.credentials).await;
            image::pull_for_node(&self.shared, &self.registries, &image, credentials).await
        };
        // Downloads are written and hashed by blocking code.
        blocking(move || runtime.block_on(stop.run_until_cancelled(work()))).await
    }

    async fn logins(&self, image: &Reference) -> Answer {
        let mut faults = Vec::new();
        let found = self.logins.logins(image, &self.kubelet, &mut faults).await.into_iter();
        let shown = |login: PullCredentials| {
            let kept = || Credentials { username: KEPT_LOGIN.to_owned(), password: String::new() };
            (login.source.to_string(), if login.is_of_helper() { kept() } else { convert(login) })
        };
        Answer::Logins { found: found.map(shown).collect(), faults }
    }

    /// Puts the helper's login in the place of [`KEPT_LOGIN`].
    async fn credentials(
        &self,
        image: &Reference,
        given: Option<Credentials>,
    ) -> Option<Credentials> {
        if given.as_ref()?.username != KEPT_LOGIN {
            return given;
        }
        let found = self.logins.logins(image, &self.kubelet, &mut Vec::new()).await;
        found.into_iter().find(PullCredentials::is_of_helper).map(convert)
    }

    async fn trim(&self, ids: Vec<String>) {
        let cluster = self.cluster.clone();
        if let Err(error) = blocking(move || cluster.report_change(ids)).await {
            tracing::warn!(%error, "unused images stay in the shared store");
        }
    }
}

fn convert(login: PullCredentials) -> Credentials {
    let PullAuth { username, password } = login.auth;
    Credentials { username, password }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_pulls_only_what_the_machine_cannot() {
        let inside = vec!["10.96.0.0/12".parse().expect("a range")];
        let reach = Reach { inside, shown: vec!["/etc/docker/certs.d".into()] };
        for (settings, addresses, resolves, expected) in [
            (None, &["192.0.2.1"][..], true, false),
            (None, &[], false, false),
            (Some("/etc/docker/certs.d/a"), &["192.0.2.1"], true, false),
            (Some("/etc/containerd/certs.d/a"), &["192.0.2.1"], true, true),
            (None, &["192.0.2.1", "10.96.0.9"], true, true),
            (None, &["192.0.2.1"], false, true),
        ] {
            let known = addresses.iter().map(|text| text.parse().expect("an address")).collect();
            let pull = Pull {
                image: "a/b".to_owned(),
                credentials: None,
                settings: settings.into_iter().map(PathBuf::from).collect(),
                hosts: vec![("a".to_owned(), known)],
                suspects_damage: false,
            };
            assert_eq!(reach.is_nodes_own(&pull, resolves), expected, "{settings:?} {addresses:?}");
        }
    }
}
