//! Checks of single texts. None quotes its text, which may be a secret.

use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use objects::validation::names;
use run_admin::bootstrap_token::{GROUP_PREFIX, Token, USAGES};

pub const DEFAULT_PORT: u16 = 6443;
/// Minor versions by which upstream lets a kubelet be older than the API.
const MAX_VERSION_SKEW: u32 = 3;

fn expect(holds: bool, what: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(format!("{what} is expected")) }
}

fn is_256_bits(text: &str) -> bool {
    text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

pub fn absolute_path(text: &str) -> Result<(), String> {
    expect(text.starts_with('/'), "an absolute path")
}

pub fn address(text: &str) -> Result<(), String> {
    expect(text.parse::<IpAddr>().is_ok(), "an IP address")
}

pub fn certificate_key(text: &str) -> Result<(), String> {
    expect(is_256_bits(text), "a key of 64 hexadecimal digits, as from `certs certificate-key`,")
}

pub fn duration(text: &str) -> Result<(), String> {
    expect(base::duration::parse(text).is_ok(), "a duration such as 24h")
}

pub fn endpoint(text: &str) -> Result<(), String> {
    expect(host_and_port(text, DEFAULT_PORT).is_some(), "HOST or HOST:PORT")
}

pub fn group(text: &str) -> Result<(), String> {
    expect(text.starts_with(GROUP_PREFIX), &format!("a name that begins with {GROUP_PREFIX}"))
}

pub fn hash(text: &str) -> Result<(), String> {
    expect(
        text.strip_prefix("sha256:").is_some_and(is_256_bits),
        "sha256: with 64 hexadecimal digits",
    )
}

pub fn label_key(text: &str) -> Result<(), String> {
    expect(names::qualified_name(text).is_empty(), "a key such as example.com/gpu")
}

pub fn local_file(text: &str) -> Result<(), String> {
    expect(!text.contains("://"), "download the file first: a path")
}

pub fn node_name(text: &str) -> Result<(), String> {
    expect(names::dns1123_subdomain(text).is_empty(), "a lower-case DNS name")
}

pub fn time(text: &str) -> Result<(), String> {
    expect(text.parse::<jiff::Timestamp>().is_ok(), "a time such as 2030-01-01T00:00:00Z")
}

pub fn token(text: &str) -> Result<(), String> {
    Token::parse(text).map(drop)
}

pub fn usage(text: &str) -> Result<(), String> {
    expect(USAGES.contains(&text), &USAGES.join(" or "))
}

pub fn ranges(text: &str) -> Result<(), String> {
    let are_ranges = text.split(',').all(|range| range.trim().parse::<IpNet>().is_ok());
    expect(are_ranges, "a range such as 10.244.0.0/16")
}

pub fn service_ranges(text: &str) -> Result<(), String> {
    let ranges = text.parse::<apiserver::ServiceRanges>().map_err(|error| error.to_string())?;
    expect(ranges.v4().is_some(), "an IPv4 range")
}

/// Minor versions by which a version is older than this binary's; `None` for a newer one or no version.
pub fn age(version: &str) -> Option<u32> {
    let minor = |text: &str| {
        let numbers = text.trim_start_matches("stable-").trim_start_matches('v');
        numbers.strip_prefix("1.")?.split('.').next()?.parse::<u32>().ok()
    };
    match version {
        "" | "stable" | "stable-1" | "latest" => Some(0),
        _ => minor(apiserver::GIT_VERSION)?.checked_sub(minor(version)?),
    }
}

/// `kubeadm config print` writes its own version, so those of the kubelets that may join are accepted.
pub fn version(text: &str) -> Result<(), String> {
    let fits = age(text).is_some_and(|age| age <= MAX_VERSION_SKEW);
    let own = apiserver::GIT_VERSION;
    fits.then_some(())
        .ok_or_else(|| format!("this binary is Kubernetes {own}; leave the version out"))
}

pub fn host_and_port(text: &str, default_port: u16) -> Option<(String, u16)> {
    if let Ok(address) =
        text.parse().or_else(|_| text.parse().map(|ip| SocketAddr::new(ip, default_port)))
    {
        return Some((address.ip().to_string(), address.port()));
    }
    let (host, port) = match text.split_once(':') {
        Some((host, port)) => (host, port.parse().ok()?),
        None => (text, default_port),
    };
    names::caseless_subdomain(host).is_empty().then(|| (host.to_lowercase(), port))
}

pub fn url(host: &str, port: u16) -> String {
    if host.contains(':') {
        format!("https://[{host}]:{port}")
    } else {
        format!("https://{host}:{port}")
    }
}

pub fn server_url(endpoint: &str) -> Option<String> {
    host_and_port(endpoint, DEFAULT_PORT).map(|(host, port)| url(&host, port))
}
