//! Runs one store member until a signal or a failure.
//!
//! Start order: sockets and certificates first, because they may fail; then the data; then the peer
//! listeners, which an election needs; and with a leader elected, the client listeners. They stop in
//! reverse order.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail};
use run_process::supervisor::store_failure;
use store::auth::TokenSpec;
use store::server::{self, ClientRoutes, ConnectionLimits, Security as Demand};
use store::{Embedded, Failure, MemberFolder};
use store_flags::settings::{ProgramName, Settings};
use store_flags::urls::Url;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::bind::{self, Bound, SocketFile};
use super::tls::MemberTls;
use super::{data_dir, from_etcd};

/// Greatest number of worker threads; more do not increase throughput.
const MAX_THREADS: usize = 8;

/// The signal that stopped the member.
pub type Ended = run_process::host::signals::StopSignal;

/// Runs the member until a signal comes or it fails.
pub fn run(settings: &Settings, program: ProgramName) -> anyhow::Result<Ended> {
    test_clusters::envtest::end_with_suite()?;
    if settings.lock_memory {
        base::system::lock_memory()
            .context("cannot keep the memory out of swap (--memory-mlock)")?;
    }
    if let Some(warning) = settings.store.memory_budget.excess(base::memory::limit_bytes()) {
        tracing::warn!("{warning}");
    }
    let threads = std::thread::available_parallelism().map_or(1, |count| count.get());
    run_process::host::runtime::serve_on(threads.min(MAX_THREADS), serve(settings, program))
}

async fn serve(settings: &Settings, program: ProgramName) -> anyhow::Result<Ended> {
    // Installed first: a signal during the start must also stop in order.
    let mut signals = run_process::host::signals::Signals::install()?;
    let data_dir = data_dir::prepare(settings, program)?;
    let mut sockets = Sockets::bind(settings).await?;
    // Before the certificates, which may be written into the directory.
    from_etcd::check(
        &settings.store,
        &data_dir,
        &advertised_urls(settings.advertise_clients.as_deref(), &sockets.clients),
        &advertised_urls(settings.advertise_peers.as_deref(), &sockets.peers),
    )?;
    let client_urls: Vec<Url> = urls(sockets.clients.iter().chain(&sockets.http));
    let peer_urls = urls(&sockets.peers);
    let tls = MemberTls::open(&settings.security, &data_dir, &client_urls, &peer_urls)?;
    let config = config(settings, &data_dir, &sockets, &tls)?;
    tracing::info!(
        name = config.name,
        data_dir = %data_dir.display(),
        version = store::ETCD_VERSION,
        peer_urls = config.peer_urls.join(","),
        client_urls = config.client_urls.join(","),
        "starting a member of a store"
    );
    let opening = open(config, &data_dir);
    let store = tokio::select! {
        store = opening => store.context("cannot open the store")?,
        signal = signals.next() => return Ok(signal),
    };
    tls.set_store(&store);
    let mut running = Running::default();
    running.serve_peers(&store, std::mem::take(&mut sockets.peers), &tls);
    let serving = async {
        joined(&store).await;
        running.serve_clients(&store, sockets, &tls, settings);
        local::service::notify::ready();
        std::future::pending::<()>().await;
    };
    let outcome = tokio::select! {
        () = serving => unreachable!("serving never returns"),
        () = follow_revocations(&tls) => unreachable!("following files never returns"),
        failure = store_failure(&store) => Err(failure),
        signal = signals.next() => Ok(signal),
    };
    if let Ok(signal) = &outcome {
        tracing::info!("received {signal}; shutting down, repeat it to stop at once");
    }
    tokio::select! {
        () = running.stop(&store) => {}
        signal = signals.next() => bail!("stopped at once by a second {signal}"),
    }
    let Err(failure) = outcome else { return outcome };
    let rejoins = tokio::select! {
        rejoins = store.rejoin() => rejoins?,
        signal = signals.next() => return Ok(signal),
    };
    if rejoins {
        return Err(run_process::host::shell::start_again());
    }
    if *store.failed().borrow() == Some(Failure::Outsider) {
        bail!(
            "{failure}. To join them, `member add` this one unless they list it, move the directory aside and start \
             with --initial-cluster-state existing; to keep this data instead, start them with their former directories, \
             or stop them for good and start this member with --force-new-cluster"
        );
    }
    Err(failure)
}

/// Opens the member in etcd's layout. The store of a cluster keeps its own.
async fn open(mut config: store::Config, data_dir: &Path) -> anyhow::Result<Arc<Embedded>> {
    if data_dir::cluster_of(data_dir).is_none() {
        MemberFolder::new(data_dir).prepare(&mut config).await?;
    }
    Ok(Embedded::open(config).await?)
}

async fn follow_revocations(tls: &MemberTls) {
    tls.follow().await;
    // Returns at once if there are no lists.
    std::future::pending::<()>().await;
}

fn urls<'a>(bound: impl IntoIterator<Item = &'a Bound>) -> Vec<Url> {
    bound.into_iter().map(|bound| bound.url.clone()).collect()
}

/// All sockets of the member, bound and not yet served.
struct Sockets {
    clients: Vec<Bound>,
    http: Vec<Bound>,
    peers: Vec<Bound>,
    metrics: Vec<Bound>,
}

impl Sockets {
    async fn bind(settings: &Settings) -> anyhow::Result<Self> {
        let listen = &settings.listen;
        let reuse = listen.reuse_port;
        Ok(Self {
            peers: bind::all(&listen.peers, "listen-peer-urls", reuse).await?,
            clients: bind::for_clients(&listen.clients, "listen-client-urls", reuse).await?,
            http: bind::for_clients(&listen.http, "listen-client-http-urls", reuse).await?,
            metrics: bind::all(&listen.metrics, "listen-metrics-urls", reuse).await?,
        })
    }
}

fn config(
    settings: &Settings,
    data_dir: &Path,
    sockets: &Sockets,
    tls: &MemberTls,
) -> anyhow::Result<store::Config> {
    let client_urls = advertised_urls(settings.advertise_clients.as_deref(), &sockets.clients);
    let peer_urls = advertised_urls(settings.advertise_peers.as_deref(), &sockets.peers);
    let initial = match settings.initial_members(&peer_urls) {
        Ok(initial) => initial,
        // An existing member knows its cluster; flags of its first start may be outdated.
        Err(_) if MemberFolder::new(data_dir).has_member() => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    let mut config = settings.store.clone();
    config.data_dir = Some(data_dir.to_owned());
    (config.client_urls, config.peer_urls) = (client_urls, peer_urls);
    tls.set_initial_members(&initial);
    (config.cluster.initial, config.cluster.peer_tls) = (initial, tls.for_calls());
    config.auth_token = TokenSpec::parse(&settings.auth_token).context("--auth-token")?;
    Ok(config)
}

/// URLs to advertise: those given, else those bound, with a real address instead of an unspecified one.
fn advertised_urls(given: Option<&[Url]>, bound: &[Bound]) -> Vec<String> {
    if let Some(given) = given {
        return given.iter().map(Url::to_string).collect();
    }
    let reachable = |bound: &Bound| match (bound.url.host(), bound.url.port()) {
        (Some(host), Some(port)) if bound.url.is_unspecified() => {
            let any = host.parse().expect("an unspecified host is an address");
            bound.url.at(&local::address::advertised_address(any).to_string(), port)
        }
        _ => bound.url.clone(),
    };
    bound.iter().map(|bound| reachable(bound).to_string()).collect()
}

/// Running listeners of the member.
#[derive(Default)]
struct Running {
    peers: Group,
    clients: Group,
    /// Removed with the member.
    files: Vec<SocketFile>,
}

impl Running {
    fn serve_peers(&mut self, store: &Arc<Embedded>, sockets: Vec<Bound>, tls: &MemberTls) {
        for Bound { listener, url, file, .. } in sockets {
            let demand = tls.for_peers(&url);
            tracing::info!("serving peer traffic on {url}");
            self.files.push(file);
            let stop = self.peers.stop.clone();
            base::task::spawn_in(
                &mut self.peers.tasks,
                server::serve_peers(store.clone(), listener, demand, stop),
            );
        }
    }

    fn serve_clients(
        &mut self,
        store: &Arc<Embedded>,
        sockets: Sockets,
        tls: &MemberTls,
        settings: &Settings,
    ) {
        let limits = settings.connection_limits;
        let routes = ClientRoutes::new(store.clone(), self.clients.stop.clone())
            .with_origins(settings.listen.origins.clone());
        let routes = if settings.gateway { routes } else { routes.without_gateway() };
        let split = !sockets.http.is_empty();
        let (main, kind) =
            if split { (routes.grpc(), "grpc") } else { (routes.all(), "grpc+http") };
        for bound in sockets.clients {
            self.serve(main.clone(), bound, tls, limits, kind);
        }
        for bound in sockets.http {
            self.serve(routes.http(), bound, tls, limits, "http");
        }
        for bound in sockets.metrics {
            self.serve(routes.metrics(), bound, tls, limits, "metrics");
        }
        tracing::info!("ready to serve client requests");
    }

    fn serve(
        &mut self,
        front: impl Into<server::Front>,
        bound: Bound,
        tls: &MemberTls,
        limits: ConnectionLimits,
        traffic: &str,
    ) {
        let Bound { listener, url, file, serves_plain_too } = bound;
        let demand = match tls.for_clients(&url) {
            Demand::Tls(tls) if serves_plain_too => Demand::TlsOrPlain(tls),
            demand => demand,
        };
        match demand {
            Demand::Tls(_) | Demand::Checked(..) | Demand::Chosen(_) => {
                tracing::info!("serving {traffic} traffic securely on {url}")
            }
            Demand::TlsOrPlain(_) => {
                tracing::info!("serving {traffic} traffic with and without TLS on {url}")
            }
            Demand::Plain => tracing::info!("serving {traffic} traffic without TLS on {url}"),
        }
        self.files.push(file);
        let stop = self.clients.stop.clone();
        base::task::spawn_in(
            &mut self.clients.tasks,
            server::serve(front.into(), listener, demand, limits, stop),
        );
    }

    /// Stops clients first: their pending requests need the other members.
    async fn stop(&mut self, store: &Arc<Embedded>) {
        self.clients.stop().await;
        store.shutdown().await;
        self.peers.stop().await;
    }
}

/// Returns once the member has joined its cluster; as etcd, it serves clients only from then on.
async fn joined(store: &Arc<Embedded>) {
    // An error means that the store has stopped, which `serve` reports.
    let _ = store.ready().wait_for(|ready| *ready).await;
}

/// A group of tasks that are cancelled together.
#[derive(Default)]
struct Group {
    stop: CancellationToken,
    tasks: JoinSet<()>,
}

impl Group {
    async fn stop(&mut self) {
        self.stop.cancel();
        while self.tasks.join_next().await.is_some() {}
    }
}
