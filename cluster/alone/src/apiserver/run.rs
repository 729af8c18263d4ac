//! Runs the API server: etcd, caches, listeners.
//!
//! Ports and certificates come first, because they may fail at once; etcd may take its time.

use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;
use apiserver::access::{Access, AuthorityFile, DefaultRoles};
use certs::x509::{Certificate, PrivateKey};
use certs::{
    Authorities, ClientConfigFiles, LiveClient, LiveServer, LiveTokenKeys, Protocol, Trust,
};
use local::address::{listen, local_url};
use local::node_name::host_name;
use run::assembly;
use run_process::host::signals::Signals;
use run_process::supervisor::Supervisor;
use settings::api::alone::Options;
use test_clusters::envtest;

/// Lifetime of the self-signed certificate, as upstream.
const SELF_SIGNED_YEARS: u32 = 1;

pub fn run(options: &Options) -> anyhow::Result<()> {
    let started = Instant::now();
    envtest::version(options.api.version)?.into_iter().for_each(base::version::Minor::emulate);
    options.check()?;
    let ignored = options.features.judge()?;
    for warning in ignored.warning().into_iter().chain(options.api.access.audit.note()) {
        tracing::warn!("{warning}");
    }
    envtest::end_with_suite()?;
    run_process::host::runtime::serve(serve(options, started))
}

async fn serve(options: &Options, started: Instant) -> anyhow::Result<()> {
    let level = envtest::level()?;
    let mut signals = Signals::install()?;
    let address = SocketAddr::new(options.bind_address, options.secure_port);
    let listener = listen(address, "--bind-address and --secure-port").await?;
    let insecure = options.insecure.bind().await?;
    let (url, port) = (local_url(&listener)?, listener.local_addr()?.port());
    let advertised = options.advertised(port);
    let tls = tls(options, advertised).context("cannot use the certificates")?;
    let kubelets = kubelet_client(options).context("cannot use the certificates for kubelets")?;
    let supervisor = Supervisor::default();
    let mut config = signals.or_stop(configure(options, advertised, kubelets)).await?;
    config.history.etcd_prefix.clone_from(&options.etcd.etcd_prefix);
    let certificate = options.serving_pair().certificate;
    let prepared = level.map(|level| envtest::prepare(level, &certificate, &mut config));
    let (controls, _directory) = prepared.transpose()?.unzip();
    let starting = async {
        let server = assembly::api::start(&options.api, &supervisor, config).await?;
        let controls = match controls {
            Some(controls) => Some(controls.start(&supervisor, &server).await?),
            None => None,
        };
        anyhow::Ok((server, controls))
    };
    let (server, controls) = signals.or_stop(starting).await?;
    let router = controls.as_ref().map_or_else(|| server.router(), |it| it.router.clone());
    if let Some(ranges) = server.other_service_ranges() {
        tracing::warn!(
            "--service-cluster-ip-range differs from the ServiceCIDR kubernetes, {ranges}"
        );
    }
    let stage = supervisor.stage();
    assembly::api::serve(&stage, server.clone(), listener, tls, router);
    assembly::api::supervise(&stage, server.clone(), insecure);
    stage.part("endpoints", server.peers(), apiserver::Peers::run);
    announce(started.elapsed(), &url, options.insecure.note());
    let stop = async {
        if let Some(controls) = &controls {
            controls.stop().await;
        }
        stage.stop().await;
        server.shutdown().await;
    };
    supervisor.run(&mut signals, "repeat it to stop at once", stop).await
}

/// Waits for etcd.
async fn configure(
    options: &Options,
    advertised: SocketAddr,
    kubelets: Option<LiveClient>,
) -> anyhow::Result<apiserver::Config> {
    let signing = options.service_account_signing_key_file.clone();
    let mut others = options.service_account_key_file.clone();
    others.retain(|other| {
        signing.as_ref().and_then(|key| is_certificate_of(other, key)) != Some(true)
    });
    let access = access(options)?;
    let token_keys = signing.map(|signing| LiveTokenKeys::of_files(signing, others)).transpose();
    let token_keys = token_keys.context("cannot use the keys of service-account tokens")?;
    let proxy_client = options.proxy_client_pair().map(apiserver::proxy_client).transpose();
    let proxy_client_tls = proxy_client.context("cannot use --proxy-client-cert-file")?;
    let store = options.etcd.connect().await?;
    Ok(apiserver::Config {
        access,
        kubelet_client_tls: kubelets,
        proxy_client_tls,
        token_keys,
        shares_store: true,
        head_start: envtest::head_start(),
        ..apiserver::Config::new(store, options.service_cluster_ip_range, advertised)
    })
}

/// Envtest names the public half of the signing key by a certificate, which adds no key.
fn is_certificate_of(certificate: &Path, key: &Path) -> Option<bool> {
    let certificates = Certificate::all_from_pem(&base::textfile::read(certificate).ok()?).ok()?;
    let key = PrivateKey::from_pem(&base::textfile::read(key).ok()?).ok()?;
    Some(matches!(&certificates[..], [only] if key.fits(only)))
}

fn access(options: &Options) -> anyhow::Result<Access> {
    let mut access = options.api.access.open(&options.etcd.etcd_prefix)?;
    // An installer that chooses the authorizers also binds its own components.
    if options.api.access.authorization.is_given() {
        access.default_roles = DefaultRoles::Upstream;
    }
    let settings = &mut access.authentication;
    let clients = options.client_ca_file.clone().map(Authorities::All);
    settings.clients =
        clients.as_ref().map(AuthorityFile::open).transpose().context("--client-ca-file")?;
    settings.front_proxy = options.front_proxy.open()?;
    settings.accepts_proxies = settings.front_proxy.is_some();
    Ok(access)
}

/// Without a certificate the server makes one, as upstream.
fn tls(options: &Options, advertised: SocketAddr) -> Result<LiveServer, certs::Error> {
    let mut pair = options.serving_pair();
    if options.tls_cert_file.is_none() {
        let hosts = ["localhost".to_owned(), "127.0.0.1".to_owned(), host_name()];
        let hosts = [&hosts[..], &[advertised.ip().to_string()]].concat();
        pair = certs::self_signed_at(pair, &hosts, SELF_SIGNED_YEARS)?;
    }
    let protocol = options.tls.protocol();
    settings::tls::server("the API", pair, options.client_ca_file.clone(), protocol)
}

fn kubelet_client(options: &Options) -> Result<Option<LiveClient>, certs::Error> {
    let Some(pair) = options.kubelet_client_pair() else { return Ok(None) };
    let trust = match &options.kubelet_certificate_authority {
        Some(path) => Trust::Authorities(Authorities::All(path.clone())),
        None => Trust::Anyone,
    };
    let protocol = Protocol::default();
    let files = ClientConfigFiles::open("calls to kubelets", Some(pair), trust, protocol)?;
    Ok(Some(files.into()))
}

/// The first line is a contract with scripts, as that of `coracle up`.
fn announce(took: Duration, url: &str, note: Option<String>) {
    let note = note.map(|note| format!("note: {note}\n")).unwrap_or_default();
    let text = format!("ready in {:.3} s\nserving {url}\n{note}", took.as_secs_f64());
    // A closed pipe must not stop the server.
    let mut output = std::io::stdout().lock();
    let _ = output.write_all(text.as_bytes()).and_then(|()| output.flush());
}
