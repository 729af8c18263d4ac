//! Clues in a pod's log and settings to the servers that it calls.
//!
//! Programs report failures only as text, and this module alone translates it. A clue is never a problem by itself:
//! a rule checks it against the objects.

use serde_json::Value;

use crate::fields::{elements, text};
use crate::spec::{containers, strings};
use crate::words::between;

/// Addresses of one pod that are followed.
const MAX_ADDRESSES: usize = 32;
/// The words that resolvers print in front of a name that they have not found, in lower case.
const BEFORE_UNKNOWN_HOST: [&str; 12] = [
    "bad address ",
    ": lookup ",
    "enotfound ",
    "eai_again ",
    "resolve host: ",
    "resolve host address ",
    "can't resolve ",
    "server can't find ",
    "host not found in upstream ",
    "translate host name ",
    "unknownhostexception: ",
    "failed to resolve ",
];
const LOOKUP_FAILURES: [&str; 6] = [
    "no such host",
    "name or service not known",
    "name resolution",
    "name does not resolve",
    "getaddrinfo",
    "no servers could be reached",
];
const CONNECTION_FAILURES: [&str; 11] = [
    "refused",
    "timed out",
    "i/o timeout",
    "unreachable",
    "no route to host",
    "not connect",
    "can't connect",
    "to connect",
    "not reach",
    "connection failed",
    "waiting for",
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    pub host: String,
    pub port: Option<u16>,
}

impl Address {
    /// Takes a URL, `host:port` or a host.
    fn parse(word: &str) -> Option<Self> {
        let (scheme, rest) = word.split_once("://").unwrap_or(("", word));
        let authority =
            rest.rsplit('@').next()?.split(['/', '?']).next()?.trim_end_matches([':', '.']);
        let (host, port) = match authority.split_once(':') {
            Some((host, port)) => (host, Some(port.parse().ok()?)),
            None => (authority, (scheme == "http").then_some(80)),
        };
        let is_host = host
            .chars()
            .all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || "-.".contains(it))
            && !host.starts_with(['-', '.'])
            && !host.chars().all(|it| it.is_ascii_digit());
        is_host.then(|| Self { host: host.to_owned(), port })
    }
}

fn tokens(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| it.is_whitespace() || "\"'`,;=()[]<>".contains(it))
        .filter(|it| !it.is_empty())
}

/// The addresses in a pod's variables and command lines.
pub fn configured(pod: &Value) -> Vec<Address> {
    let mut found = Vec::new();
    let is_address = |word: &&str| word.contains(':') || word.contains(".svc");
    for container in containers(pod) {
        let variables = elements(&container["env"]);
        for variable in variables {
            let name = text(variable, "/name");
            let value = text(variable, "/value");
            let stem = ["HOST", "HOSTNAME", "ADDR", "ADDRESS", "SERVER"]
                .into_iter()
                .find_map(|end| name.strip_suffix(end));
            if let Some((stem, address)) = stem.zip(Address::parse(value)) {
                let port = variables.iter().find(|it| it["name"] == format!("{stem}PORT"));
                let port = address.port.or_else(|| text(port?, "/value").parse().ok());
                found.push(Address { port, ..address });
            } else if !name.contains("IMAGE") && !name.eq_ignore_ascii_case("no_proxy") {
                found.extend(tokens(value).filter(is_address).filter_map(Address::parse));
            }
        }
        let line: Vec<&str> = strings(&container["command"])
            .chain(strings(&container["args"]))
            .flat_map(tokens)
            .collect();
        found.extend(
            line.iter()
                .copied()
                .filter(is_address)
                .filter(|it| !it.ends_with(':'))
                .filter_map(Address::parse),
        );
        found.extend(awaited(&line));
    }
    found.truncate(MAX_ADDRESSES);
    found
}

/// The operand of a command with which scripts wait for a server, as in `nc -z db 5432`.
fn awaited(line: &[&str]) -> Option<Address> {
    let start = line.iter().position(|word| matches!(*word, "nc" | "nslookup" | "pg_isready"))?;
    let mut operands = line[start + 1..]
        .iter()
        .skip_while(|it| it.starts_with('-') && !it.contains('l') || it.parse::<u16>().is_ok());
    let address = Address::parse(operands.next()?)?;
    let port = operands.next().and_then(|port| port.parse::<u16>().ok()).filter(|port| *port > 2);
    Some(Address { port, ..address })
}

#[derive(Debug, Default)]
pub struct Clues {
    pub has_failed_lookup: bool,
    /// The names that were not found, where the log tells them.
    pub unknown_hosts: Vec<Address>,
    /// All words that could be addresses in the lines about failed lookups and connections.
    pub mentioned: Vec<Address>,
    pub denial: Option<Denial>,
}

/// A request of a ServiceAccount that the API server has forbidden.
#[derive(Debug)]
pub struct Denial {
    pub verb: String,
    /// As kubectl takes it: `deployments.apps/scale`.
    pub resource: String,
    /// `None` for the whole cluster.
    pub namespace: Option<String>,
}

impl Denial {
    fn parse(line: &str) -> Option<Self> {
        let (_, rest) = line.split_once("user \"system:serviceaccount:")?;
        let mut resource = between(rest, " resource \"", '"')?.to_owned();
        if let Some(group) = between(rest, "api group \"", '"').filter(|group| !group.is_empty()) {
            resource.insert_str(resource.find('/').unwrap_or(resource.len()), &format!(".{group}"));
        }
        let namespace = between(rest, "in the namespace \"", '"').map(str::to_owned);
        Some(Self { verb: between(rest, " cannot ", ' ')?.to_owned(), resource, namespace })
    }
}

impl Clues {
    pub fn from_log(log: &str) -> Self {
        let mut clues = Self::default();
        for line in log.to_lowercase().replace('\\', "").lines().rev() {
            let unknown =
                BEFORE_UNKNOWN_HOST.iter().find_map(|mark| tokens(line.split_once(mark)?.1).next());
            let is_lookup = unknown.is_some() || LOOKUP_FAILURES.iter().any(|it| line.contains(it));
            clues.has_failed_lookup |= is_lookup;
            clues.unknown_hosts.extend(unknown.and_then(Address::parse));
            if is_lookup || CONNECTION_FAILURES.iter().any(|it| line.contains(it)) {
                clues.mentioned.extend(tokens(line).filter_map(Address::parse).take(MAX_ADDRESSES));
            }
            clues.denial = clues.denial.or_else(|| Denial::parse(line));
        }
        clues
    }

    pub fn is_empty(&self) -> bool {
        self.mentioned.is_empty() && self.denial.is_none()
    }
}

/// The last line that sounds like an error, or else the last line.
pub fn telling_line(log: &str) -> Option<&str> {
    let mut lines = log.lines().rev().map(str::trim).filter(|line| !line.is_empty());
    let marks = ["error", "fatal", "panic", "exception", "emerg", "denied", "not found"];
    let error =
        lines.clone().find(|line| marks.iter().any(|mark| line.to_lowercase().contains(mark)));
    error.or_else(|| lines.next())
}
