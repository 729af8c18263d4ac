//! Parsers of values that several commands' flags have.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use base::order::CollectOrdered;
use kubelet_lite::RuntimeKind;

use crate::{Key, key};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    #[default]
    Text,
    Json,
}

/// The one spelling of a value that is recorded, which earlier releases know too.
pub(crate) fn canonical<'a>(key: Key, value: &'a str) -> &'a str {
    if key == key!("runtime") && value == "simulated" { "hollow" } else { value }
}

pub(crate) fn runtime(text: &str) -> Result<RuntimeKind, <RuntimeKind as std::str::FromStr>::Err> {
    canonical(key!("runtime"), text).parse()
}

/// A duration in Go's syntax that is not zero.
pub fn duration(text: &str) -> Result<Duration, &'static str> {
    let parsed = base::duration::parse(text).ok().filter(|duration| !duration.is_zero());
    parsed.ok_or("a duration such as 8760h or 90m is expected")
}

pub fn duration_or_zero(text: &str) -> Result<Duration, &'static str> {
    base::duration::parse(text).or(Err("a duration such as 5m or 90s is expected"))
}

/// Parses a positive duration in Go's syntax, or a number of days.
pub fn age(text: &str) -> Result<Duration, &'static str> {
    age_or_zero(text).ok().filter(|age| age.as_secs() > 0).ok_or(AGE)
}

pub fn age_or_zero(text: &str) -> Result<Duration, &'static str> {
    let days = text.strip_suffix('d').and_then(|days| days.parse::<u32>().ok());
    days.map(|days| Duration::from_secs(u64::from(days) * 86_400))
        .or(base::duration::parse(text).ok())
        .ok_or(AGE)
}

const AGE: &str = "a duration such as 90s, 10m, 2h or 3d is expected";

/// `30000-32767`, or as upstream `30000+2767`.
pub fn port_range(text: &str) -> Result<RangeInclusive<u16>, String> {
    let parsed = match (text.split_once('-'), text.split_once('+')) {
        (Some((first, last)), _) => first.parse().ok().zip(last.parse().ok()),
        (None, Some((first, more))) => first
            .parse()
            .ok()
            .and_then(|first: u16| Some((first, first.checked_add(more.parse().ok()?)?))),
        (None, None) => None,
    };
    match parsed {
        Some((first, last)) if 0 < first && first <= last => Ok(first..=last),
        _ => Err("a range of ports such as 30000-32767 is expected".to_owned()),
    }
}

/// The parts of `NAME=VALUE`, as k3s takes a flag for one of its parts: dashes may precede, and a name alone is true.
pub fn name_and_value(text: &str) -> (&str, &str) {
    let text = text.trim().trim_start_matches('-');
    text.split_once('=').unwrap_or((text, "true"))
}

/// The flags among the words of a Go program. A word without dashes is the value of the flag before it.
pub fn named_values<'a>(words: impl IntoIterator<Item = &'a str>) -> Vec<(String, String)> {
    let (mut words, mut all) = (words.into_iter().peekable(), Vec::new());
    while let Some(word) = words.next() {
        if word.starts_with('-') {
            let (name, value) = name_and_value(word);
            let is_value = |next: &&str| !next.starts_with('-') || name.ends_with("-arg");
            let next = words.next_if(|next| !word.contains('=') && is_value(next));
            all.push((name.to_owned(), next.unwrap_or(value).to_owned()));
        }
    }
    all
}

/// The variables of a file for systemd's `EnvironmentFile`.
pub fn assignments(text: &str) -> BTreeMap<String, String> {
    let text = text.replace("\\\n", " ");
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
    let unquoted = |value: &str| {
        let inner =
            ['"', '\''].iter().find_map(|quote| value.strip_prefix(*quote)?.strip_suffix(*quote));
        inner.unwrap_or(value).to_owned()
    };
    let pairs = lines.filter_map(|line| line.trim_start_matches("export ").split_once('='));
    pairs.map(|(name, value)| (name.trim().to_owned(), unquoted(value.trim()))).collect_map()
}

/// Parses a group of flags as a command that has no others.
pub fn parse<A: clap::Args>(arguments: &[&str]) -> Result<A, String> {
    let command = A::augment_args(clap::Command::new("coracle").no_binary_name(true));
    let matches = command.try_get_matches_from(arguments);
    matches.and_then(|matches| A::from_arg_matches(&matches)).map_err(|error| error.to_string())
}

/// The flag with this name or alias.
pub(crate) fn find<'a>(command: &'a clap::Command, name: &str) -> Option<&'a clap::Arg> {
    command.get_arguments().find(|flag| {
        flag.get_long() == Some(name)
            || flag.get_all_aliases().is_some_and(|aliases| aliases.contains(&name))
    })
}

pub fn declares<A: clap::Args>(name: &str) -> bool {
    find(&A::augment_args(clap::Command::new("coracle")), name).is_some()
}

/// Parser of a name that becomes part of a URL.
pub fn object_name(text: &str) -> Result<String, &'static str> {
    let is_valid = text.starts_with(char::is_alphanumeric)
        && text.chars().all(|letter| matches!(letter, 'a'..='z' | '0'..='9' | '-' | '.'));
    is_valid.then(|| text.to_owned()).ok_or("a lower-case DNS name is expected")
}

/// Longest node name: it is also the value of a label.
const MAX_NAME: usize = 63;

const MAX_DNS_NAME: usize = 253;

pub fn node_name(text: &str) -> Result<String, &'static str> {
    let is_valid = text.len() <= MAX_NAME && is_dns_name(text);
    is_valid
        .then(|| text.to_owned())
        .ok_or("a lower-case DNS name of at most 63 characters is expected")
}

pub fn alternative_name(text: &str) -> Result<String, &'static str> {
    let name = text.to_ascii_lowercase();
    let is_valid =
        name.parse::<IpAddr>().is_ok() || is_dns_name(name.strip_prefix("*.").unwrap_or(&name));
    is_valid.then_some(name).ok_or("a DNS name or an IP address is expected")
}

fn is_dns_name(text: &str) -> bool {
    let is_label = |label: &str| {
        !label.is_empty()
            && label.trim_matches('-') == label
            && label.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
    };
    text.len() <= MAX_DNS_NAME && text.split('.').all(is_label)
}

pub fn unicast(text: &str) -> Result<IpAddr, &'static str> {
    let address =
        text.parse().ok().filter(|ip: &IpAddr| !ip.is_unspecified() && !ip.is_multicast());
    address.ok_or("the address of one host, such as 10.0.0.1, is expected")
}
