//! The proxy variables, as Go reads them, and `ALL_PROXY`.

use std::net::IpAddr;

use http::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};

use crate::url::{endpoint, is_loopback};

/// The hosts to which the proxy variables apply. Loopback is never among them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proxy {
    /// For traffic inside the cluster.
    Never,
    /// For a URL that may lead into the cluster or its network: private addresses and names stay direct,
    /// so that they work without `NO_PROXY`.
    PublicHosts,
    AllHosts,
}

/// Not `Debug`: the URLs may hold passwords.
pub(crate) struct Proxies {
    hosts: Proxy,
    all: String,
    http: String,
    https: String,
    exceptions: String,
    /// True if `all` is a caller's choice, which also holds for loopback.
    is_fixed: bool,
}

impl Proxies {
    /// `variable` looks one up. Upper case comes first, and an empty value counts as none.
    pub fn read(hosts: Proxy, variable: impl Fn(&str) -> Option<String>) -> Self {
        let names = ["ALL_PROXY", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"];
        let [all, http, https, exceptions] = names.map(|name| {
            let values = [variable(name), variable(&name.to_lowercase())];
            values.into_iter().flatten().find(|value| !value.is_empty()).unwrap_or_default()
        });
        let [all, http, https] = [all, http, https].map(|url| with_escaped_password(&url));
        Self { hosts, all, http, https, exceptions, is_fixed: false }
    }

    /// One proxy for every URL. `None` if `url` is not that of a proxy.
    pub fn fixed(url: &str) -> Option<Self> {
        let unset = Self::read(Proxy::AllHosts, |_| None);
        let proxies = Self { all: url.to_owned(), is_fixed: true, ..unset };
        proxies.find(&Uri::from_static("https://localhost")).map(|_| proxies)
    }

    pub fn find(&self, url: &Uri) -> Option<Intercept> {
        let (host, port) = endpoint(url);
        let applies = match self.hosts {
            Proxy::Never => false,
            Proxy::PublicHosts => !is_private(host),
            Proxy::AllHosts => true,
        };
        if !applies || (is_loopback(host) && !self.is_fixed) {
            return None;
        }
        // The matcher knows neither ports nor `*.`, and its `*` leaves addresses out.
        let port = format!(":{port}");
        let exceptions = self.exceptions.split(',').map(|entry| match entry.trim() {
            "*" => host,
            entry => entry.strip_suffix(&port).unwrap_or(entry).trim_matches(['*', '[', ']']),
        });
        let matcher = Matcher::builder().all(&self.all).http(&self.http).https(&self.https);
        matcher.no(exceptions.collect::<Vec<_>>().join(",")).build_lossy().intercept(url)
    }
}

/// Go takes all before the last `@` for the user and the password.
fn with_escaped_password(url: &str) -> String {
    match url.rsplit_once('@') {
        Some((login, address)) => format!("{}@{address}", login.replace('@', "%40")),
        None => url.to_owned(),
    }
}

fn is_private(host: &str) -> bool {
    match host.parse() {
        Ok(IpAddr::V4(ip)) => {
            let is_shared = matches!(ip.octets(), [100, 64..=127, ..] | [198, 18 | 19, ..]);
            ip.is_private() || ip.is_link_local() || is_shared
        }
        Ok(IpAddr::V6(ip)) => ip.is_unique_local() || ip.is_unicast_link_local(),
        Err(_) => {
            let name = host.trim_end_matches('.');
            let is_service = name.split('.').nth(2) == Some("svc") || name.ends_with(".svc");
            !name.contains('.') || is_service || name.ends_with(".local")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Proxy::{AllHosts, Never, PublicHosts};
    use super::*;

    #[test]
    fn the_policy_the_scheme_and_the_exceptions_choose() {
        for (hosts, exceptions, url, expected) in [
            (AllHosts, "", "https://a.test", Some("secure")),
            (AllHosts, "", "http://a.test", Some("plain")),
            (AllHosts, "", "https://10.0.0.1", Some("secure")),
            (AllHosts, "", "https://localhost.test", Some("secure")),
            (AllHosts, "", "https://localhost", None),
            (AllHosts, "", "https://127.9.9.9", None),
            (AllHosts, "", "https://[::1]", None),
            (AllHosts, "*", "https://192.0.2.1", None),
            (AllHosts, "b.test, 192.0.2.0/24", "https://192.0.2.1", None),
            (AllHosts, "*.test", "https://a.test", None),
            (AllHosts, "a.test:443", "https://a.test", None),
            (AllHosts, "a.test:5000", "https://a.test", Some("secure")),
            (PublicHosts, "", "https://a.test", Some("secure")),
            (PublicHosts, "", "https://10.0.0.1", None),
            (PublicHosts, "", "https://198.18.0.1", None),
            (PublicHosts, "", "https://[fd00::1]", None),
            (PublicHosts, "", "https://dex.auth.svc.other.test", None),
            (PublicHosts, "", "https://minio", None),
            (Never, "", "https://a.test", None),
        ] {
            let proxies = Proxies::read(hosts, |name| match name {
                "HTTP_PROXY" => Some("plain:1".to_owned()),
                "HTTPS_PROXY" => Some(String::new()),
                "https_proxy" => Some("http://user:p@ss@secure:1".to_owned()),
                "no_proxy" => Some(exceptions.to_owned()),
                _ => None,
            });
            let found = proxies.find(&Uri::from_static(url));
            let found = found.as_ref().and_then(|proxy| proxy.uri().host());
            assert_eq!(found, expected, "{hosts:?} {exceptions} {url}");
        }
    }
}
