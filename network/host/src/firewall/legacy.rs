//! The filter tables of iptables-legacy. They are read and written by its program, which takes the lock that
//! all writers share; only the look for changes goes to the kernel itself.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use nix::libc;
use nix::sys::socket::{AddressFamily, SockFlag, SockType, socket};

use super::chain::{Chain, Edit};
use super::grant::Dialect;
use crate::nftables::{BaseChain, Family, Hook, ListedRule, Verdict};
use crate::program;

const TABLE: &str = "filter";
const HOOKS: [Hook; 3] = [Hook::Input, Hook::Forward, Hook::Output];
/// Seconds to wait for the lock.
const WAIT: [&str; 2] = ["-w", "5"];
/// The policy DROP as the kernel stores it.
const DROP: i32 = -1;

/// The layout of a table, which changes with its rules, and its policies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outline {
    /// `struct ipt_getinfo`
    info: [u8; 84],
    policies: [i32; 3],
}

impl Outline {
    /// `None` unless the table is in use. Asking for it would load its module.
    pub fn read(family: Family) -> io::Result<Option<Self>> {
        const GET_INFO: i32 = 64;
        const GET_ENTRIES: i32 = 65;
        const UNDERFLOWS: usize = 56;
        const SIZE: usize = 80;
        /// Of `struct ipt_get_entries`, and of a target, before their content.
        const HEADERS: usize = 40 + 32;
        let (ip, domain, level, entry) = match family {
            Family::Ip6 => ("ip6", AddressFamily::Inet6, libc::IPPROTO_IPV6, 168),
            Family::Ip | Family::Inet => ("ip", AddressFamily::Inet, libc::IPPROTO_IP, 112),
        };
        let names =
            match std::fs::read_to_string(format!("/proc/thread-self/net/{ip}_tables_names")) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
                names => names?,
            };
        if !names.lines().any(|name| name == TABLE) {
            return Ok(None);
        }
        let socket = socket(domain, SockType::Datagram, SockFlag::SOCK_CLOEXEC, None)?;
        let mut info = [0; 84];
        ask(&socket, level, GET_INFO, &mut info)?;
        let mut entries = vec![0; 40 + word(&info, SIZE) as usize];
        entries[32..36].copy_from_slice(&info[SIZE..]);
        ask(&socket, level, GET_ENTRIES, &mut entries)?;
        let policy = |hook| {
            let last = word(&info, UNDERFLOWS + 4 * hook as usize) as usize;
            word(&entries, last + entry + HEADERS) as i32
        };
        Ok(Some(Self { info, policies: HOOKS.map(policy) }))
    }

    /// True for a table without rules that accepts everything, as a mere `iptables-legacy -L` leaves it.
    fn is_blank(&self) -> bool {
        const ENTRIES: usize = 76;
        // One entry for each policy, and one that ends the table.
        word(&self.info, ENTRIES) as usize == HOOKS.len() + 1 && !self.policies.contains(&DROP)
    }
}

fn word(bytes: &[u8], at: usize) -> u32 {
    bytes.get(at..).and_then(<[u8]>::first_chunk).map_or(0, |word| u32::from_ne_bytes(*word))
}

/// The request begins with the table's name, and the answer replaces it.
fn ask(socket: &OwnedFd, level: i32, option: i32, buffer: &mut [u8]) -> io::Result<()> {
    buffer[..TABLE.len()].copy_from_slice(TABLE.as_bytes());
    let (start, mut length) = (buffer.as_mut_ptr().cast(), buffer.len() as libc::socklen_t);
    // SAFETY: the kernel writes at most `length` bytes, which the buffer has.
    let result = unsafe { libc::getsockopt(socket.as_raw_fd(), level, option, start, &mut length) };
    Ok(nix::errno::Errno::result(result).map(drop)?)
}

pub fn chains(family: Family) -> io::Result<Vec<Chain>> {
    match Outline::read(family)? {
        Some(outline) if !outline.is_blank() => parse(family, &run(family, &["-S".to_owned()])?),
        Some(_) | None => Ok(vec![]),
    }
}

fn parse(family: Family, listing: &str) -> io::Result<Vec<Chain>> {
    let list = |chain: &str| {
        let start = format!("-A {chain} ");
        let lines = listing.lines().filter_map(|line| line.strip_prefix(&start));
        Ok(lines.map(|line| parse_rule(chain, line)).collect())
    };
    let chain = |hook: Hook| {
        let name = hook.keyword().to_uppercase();
        let drops_by_default = listing.lines().any(|line| line == format!("-P {name} DROP"));
        let base = BaseChain { family, table: TABLE.to_owned(), name, hook, drops_by_default };
        Chain::read(base, Dialect::Legacy, &list)
    };
    HOOKS.into_iter().map(chain).collect()
}

/// The conditions are the words before the target, without the comment.
fn parse_rule(chain: &str, line: &str) -> ListedRule {
    let (mut rule, mut line) = (ListedRule::default(), line.to_owned());
    if let Some((before, rest)) = line.split_once("-m comment --comment ") {
        let quoted = rest.strip_prefix('"').and_then(|rest| rest.rsplit_once('"'));
        let (comment, after) = quoted.or(rest.split_once(' ')).unwrap_or((rest, ""));
        rule.comment = Some(comment.to_owned());
        line = format!("{before} {after}");
    }
    let mut words = line.split_whitespace().map(str::to_owned);
    rule.chain = chain.to_owned();
    rule.conditions = words.by_ref().take_while(|word| word != "-j" && word != "-g").collect();
    rule.verdict = words.next().map(|target| match target.as_str() {
        "ACCEPT" => Verdict::Accept,
        "DROP" | "REJECT" => Verdict::Drop,
        "RETURN" => Verdict::Return,
        _ => Verdict::Jump(target),
    });
    rule
}

/// Deletes by content: a rule's number may have changed since the listing.
pub fn apply(chain: &Chain, edit: &Edit, mark: &str) -> io::Result<()> {
    let change = |verb: &str, rule: &[String]| {
        run(chain.base.family, &[&[verb.to_owned(), chain.base.name.clone()], rule].concat())
            .map(drop)
    };
    for rule in &edit.stale {
        let comment = rule.comment.as_deref().unwrap_or_default();
        let end = ["-m", "comment", "--comment", comment, "-j", "ACCEPT"].map(String::from);
        change("-D", &[&rule.conditions[..], &end].concat())?;
    }
    edit.missing.iter().rev().try_for_each(|grant| change("-I", &grant.arguments(mark)))
}

/// Where there is no `iptables-legacy`, `iptables` itself may be of that kind.
fn run(family: Family, arguments: &[String]) -> io::Result<String> {
    let plain = format!("{}tables", family.keyword());
    let arguments = [&WAIT.map(String::from)[..], arguments].concat();
    let is_legacy = || program::run(&plain, &["-V"]).is_ok_and(|it| !it.contains("nf_tables"));
    match program::run(&format!("{plain}-legacy"), &arguments) {
        Err(error) if error.kind() == io::ErrorKind::NotFound && is_legacy() => {
            program::run(&plain, &arguments)
        }
        result => result,
    }
}
