//! `nslookup`, and a resolver of IPv4 addresses: that of a static C library may need shared objects.

use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, UdpSocket};
use std::time::Duration;
use std::{fs, io};

use crate::tools::{Outcome, fault, named, parsed};

const TIMEOUT: Duration = Duration::from_secs(2);
const ATTEMPTS: usize = 2;
const MAX_LABEL_BYTES: usize = 63;

pub fn nslookup(name: &str, servers: &[&str]) -> Outcome {
    let (name, addresses) = search(name, servers)?;
    addresses.iter().for_each(|address| println!("Name:\t{name}\nAddress: {address}"));
    Ok(0)
}

pub fn resolve(host: &str) -> io::Result<IpAddr> {
    let hosts = fs::read_to_string("/etc/hosts").unwrap_or_default();
    let lines = hosts.lines().filter(|line| line.split_whitespace().any(|word| word == host));
    let known = [host]
        .into_iter()
        .chain(lines)
        .find_map(|line| line.split_whitespace().next()?.parse().ok());
    known.map_or_else(|| search(host, &[]).map(|(_, addresses)| addresses[0]), Ok)
}

/// The first name of the search list that has addresses.
fn search(name: &str, servers: &[&str]) -> io::Result<(String, Vec<IpAddr>)> {
    let config = fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let words = |key: &str| -> Vec<&str> {
        config
            .lines()
            .filter_map(|line| line.strip_prefix(key))
            .flat_map(str::split_whitespace)
            .collect()
    };
    let servers = if servers.is_empty() { words("nameserver") } else { servers.to_vec() };
    let dots: usize = words("options")
        .iter()
        .find_map(|option| option.strip_prefix("ndots:")?.parse().ok())
        .unwrap_or(1);
    let domains = words("search").into_iter().filter(|_| !name.ends_with('.'));
    let mut names: Vec<String> = domains.map(|domain| format!("{name}.{domain}")).collect();
    names.insert(if name.matches('.').count() < dots { names.len() } else { 0 }, name.to_owned());
    let mut failure = fault(&format!("can't find {name}"));
    for name in names {
        for server in servers.repeat(ATTEMPTS) {
            match named(&format!("DNS server {server}"), ask(server, &name)) {
                Ok(addresses) if addresses.is_empty() => break,
                Ok(addresses) => return Ok((name, addresses)),
                Err(error) => failure = error,
            }
        }
    }
    Err(failure)
}

fn ask(server: &str, name: &str) -> io::Result<Vec<IpAddr>> {
    let [high, low, ..] = RandomState::new().hash_one(name).to_be_bytes();
    let mut query = vec![high, low, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0]; // Recursion, and one question.
    for label in name.split_terminator('.') {
        if !(1..=MAX_LABEL_BYTES).contains(&label.len()) {
            return Ok(Vec::new());
        }
        query.push(label.len() as u8);
        query.extend_from_slice(label.as_bytes());
    }
    query.extend_from_slice(&[0, 0, 1, 0, 1]); // The root, type A, class IN.
    let server: IpAddr = parsed(server)?;
    let own = if server.is_ipv4() { IpAddr::from([0_u8; 4]) } else { IpAddr::from([0_u8; 16]) };
    let socket = UdpSocket::bind((own, 0))?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.connect((server, 53))?;
    socket.send(&query)?;
    let mut answer = [0_u8; 4096];
    let length = socket.recv(&mut answer).map_err(|_| fault("no answer"))?;
    let records = answer.get(query.len()..length).filter(|_| answer[..2] == query[..2]);
    let count = u16::from_be_bytes([answer[6], answer[7]]);
    records.and_then(|records| addresses(records, count)).ok_or_else(|| fault("malformed answer"))
}

fn addresses(mut records: &[u8], count: u16) -> Option<Vec<IpAddr>> {
    let mut addresses = Vec::new();
    for _ in 0..count {
        // A name is labels, then the root or a pointer.
        while let length @ 1..=MAX_LABEL_BYTES = usize::from(*records.first()?) {
            records = records.get(1 + length..)?;
        }
        let end = if records[0] == 0 { 1 } else { 2 };
        let (head, rest) = records.get(end..)?.split_at_checked(10)?;
        let (data, rest) = rest.split_at_checked(u16::from_be_bytes([head[8], head[9]]).into())?;
        if let ([0, 1, ..], &[a, b, c, d]) = (head, data) {
            addresses.push(IpAddr::from([a, b, c, d]));
        }
        records = rest;
    }
    Some(addresses)
}
