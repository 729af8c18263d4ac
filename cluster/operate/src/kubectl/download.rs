//! The official kubectl, fetched once into the user's cache unless the host's has it.
//!
//! Its digest comes from the same server, as for minikube, so that server has to be reached over HTTPS.

use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use certs::ServerTrust;
use http_body_util::BodyExt;
use http_client::{Client, Connector, Get, Proxy, Redirects, Versions};
use local::choice::variable;
use local::progress::Progress;
use local::{files, output};

const OFFICIAL: &str = "https://dl.k8s.io/release";
const MIRROR_VARIABLE: &str = "CORACLE_KUBECTL_MIRROR";
/// The cache of root without a home, which the install script fills for all users.
const HOST_CACHE: &str = "/var/cache/coracle";
/// kubectl has about 60 MB.
const MAX_PROGRAM_BYTES: usize = 256 << 20;
const MAX_DIGEST_BYTES: usize = 1024;
/// For a connection, and for a pause in a download.
const TIMEOUT: Duration = Duration::from_secs(20);
const PACKAGES: &str = "install the package kubectl (Debian 13, Arch, Alpine), kubernetes-client (Fedora, openSUSE) or \
    the snap kubectl (Ubuntu)";

/// The path of the program, which is fetched unless it is there.
pub fn cached() -> anyhow::Result<PathBuf> {
    let version = apiserver::GIT_VERSION.split('+').next().unwrap_or_default();
    let shared = Path::new(HOST_CACHE).join("kubectl").join(version).join("kubectl");
    if rustix::fs::access(&shared, rustix::fs::Access::EXEC_OK).is_ok() {
        return Ok(shared);
    }
    let directory = cache()?.join("kubectl").join(version);
    let program = directory.join("kubectl");
    if program.is_file() {
        return Ok(program);
    }
    let url = format!("{}/{version}/bin/linux/{}/kubectl", base_url()?, architecture());
    output::tell(&format!(
        "this host has no kubectl, so {version} is fetched once into {}",
        directory.display()
    ));
    let content = local::wait::runtime()?.block_on(fetch_verified(&url)).map_err(|error| {
        anyhow::anyhow!(
            "cannot fetch kubectl: {error:#}\n{PACKAGES}, or name a mirror in ${MIRROR_VARIABLE}"
        )
    })?;
    files::private_directory(&directory)?;
    files::replace(&program, 0o755, &mut |file| Ok(file.write_all(&content)?))?;
    Ok(program)
}

/// Root keeps out of the home directory that `sudo -E` leaves it, where another user could replace the program.
fn cache() -> anyhow::Result<PathBuf> {
    let user = rustix::process::geteuid();
    let is_own = |path: &Path| {
        let existing = path.ancestors().find_map(|directory| directory.metadata().ok());
        existing.is_some_and(|found| found.uid() == user.as_raw())
    };
    match files::user_caches().filter(|path| !user.is_root() || is_own(path)) {
        Some(caches) => Ok(caches.join("coracle")),
        None if user.is_root() => Ok(HOST_CACHE.into()),
        None => anyhow::bail!("there is no kubectl, and no $HOME to fetch one into; {PACKAGES}"),
    }
}

fn base_url() -> anyhow::Result<String> {
    let Some(mirror) = variable(MIRROR_VARIABLE) else { return Ok(OFFICIAL.to_owned()) };
    let mirror = mirror.to_string_lossy();
    let url: Option<http::Uri> = mirror.parse().ok();
    let is_safe = url.is_some_and(|url| match url.scheme_str() {
        Some("https") => true,
        Some("http") => url.host().is_some_and(http_client::is_loopback),
        _ => false,
    });
    // The URL may have a password.
    ensure!(is_safe, "${MIRROR_VARIABLE} has to be a URL with https://, in place of {OFFICIAL}");
    Ok(mirror.trim_end_matches('/').to_owned())
}

fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

async fn fetch_verified(url: &str) -> anyhow::Result<Vec<u8>> {
    let tls = certs::client_config_trusting(ServerTrust::System, None)?;
    let connector = Connector::new(Proxy::AllHosts).timeout(TIMEOUT).tls(&tls, Versions::Http1);
    let client = Client::new(connector);
    let listed = fetch(&client, &format!("{url}.sha256"), MAX_DIGEST_BYTES).await?;
    let listed = String::from_utf8_lossy(&listed);
    let expected = listed.split_whitespace().next().unwrap_or_default();
    let content = fetch(&client, url, MAX_PROGRAM_BYTES).await?;
    let actual = files::sha256(&content);
    ensure!(
        actual.eq_ignore_ascii_case(expected),
        "its digest is {actual}, but the server lists {expected:?}"
    );
    Ok(content)
}

async fn fetch(client: &Client, url: &str, limit: usize) -> anyhow::Result<Vec<u8>> {
    let silent = "the server has stopped answering";
    let mut get = Get::new(url.parse()?, http::HeaderMap::new(), Redirects::Secure);
    let mut response = loop {
        // The connector has the same limit for each of its three steps, and a better message.
        let response = tokio::time::timeout(4 * TIMEOUT, client.send(get.request()));
        let response = response.await.context(silent)??;
        if !get.follow(&response)? {
            break response;
        }
    };
    let (status, path) = (response.status(), get.url.path());
    ensure!(
        status.is_success(),
        "{} answers {status} for {path}",
        get.url.host().unwrap_or_default()
    );
    let progress = Progress::on_terminal("fetching kubectl");
    let mut content = Vec::new();
    while let Some(frame) = tokio::time::timeout(TIMEOUT, response.frame()).await.context(silent)? {
        let bytes = frame?.into_data().unwrap_or_default();
        ensure!(content.len() + bytes.len() <= limit, "{path} has more than {limit} bytes");
        progress.add(bytes.len() as u64);
        content.extend_from_slice(&bytes);
    }
    Ok(content)
}
