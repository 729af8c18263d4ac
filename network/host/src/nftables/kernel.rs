//! Queries of the ruleset, and the framing of transactions.

use std::io::{self, ErrorKind};
use std::path::Path;

use nix::errno::Errno;
use nix::sys::socket::SockProtocol;

use super::encode::{EXPRESSIONS, GOTO, JUMP, RETURN, USER_DATA, VALUE};
use super::{Family, Hook, Verdict};
use crate::netlink::{DUMP, Message, Socket, attribute, attributes, string};

const SUBSYSTEM: u8 = 10;
const BATCH_BEGIN: u16 = 16;
const BATCH_END: u16 = 17;
const GET_TABLE: u8 = 1;
const GET_CHAIN: u8 = 4;
const GET_RULE: u8 = 7;
const GET_GENERATION: u8 = 16;
pub(super) const TABLE: u16 = 1;
/// The chain of a rule, the set of an element.
pub(super) const PARENT: u16 = 2;
pub(super) const CHAIN_NAME: u16 = 3;
pub(super) const RULE_HANDLE: u16 = 3;
pub(super) const CHAIN_HOOK: u16 = 4;
pub(super) const CHAIN_TYPE: u16 = 7;

/// A socket to nf_tables. Worth keeping: closing one waits until the kernel has freed what was deleted.
pub struct Kernel(Socket);

/// A chain of the type filter at the hook input, forward or output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BaseChain {
    pub family: Family,
    pub table: String,
    pub name: String,
    pub hook: Hook,
    pub drops_by_default: bool,
}

/// A rule of any program, as far as it is understood.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListedRule {
    pub chain: String,
    pub handle: u64,
    pub comment: Option<String>,
    /// Names of its expressions, but for those that only count, log, comment or decide.
    pub conditions: Vec<String>,
    /// The values that it compares with.
    pub constants: Vec<Vec<u8>>,
    /// A rejection counts as [`Verdict::Drop`].
    pub verdict: Option<Verdict>,
}

/// True if the kernel has nf_tables, whose module it loads on this call. Without CAP_NET_ADMIN the kernel
/// does not answer: the result is then true if the module is loaded, and else that error.
pub fn is_supported() -> io::Result<bool> {
    match Kernel::open() {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == ErrorKind::Unsupported => Ok(false),
        Err(_) if Path::new("/sys/module/nf_tables").exists() => Ok(true),
        Err(error) => Err(error),
    }
}

pub(super) fn message(kind: u8, flags: u16, family: Option<Family>) -> Message {
    let family = family.map_or(0, |family| family as u8);
    Message::new(u16::from_be_bytes([SUBSYSTEM, kind]), flags, &[family, 0, 0, 0])
}

impl Kernel {
    /// Fails with [`ErrorKind::Unsupported`] on a kernel without nf_tables.
    pub fn open() -> io::Result<Self> {
        let opened = Socket::open(SockProtocol::NetlinkNetFilter).map(Self);
        opened.and_then(|kernel| kernel.generation().map(|_| kernel)).map_err(|error| {
            match error.raw_os_error().map(Errno::from_raw) {
                Some(Errno::EPROTONOSUPPORT | Errno::EINVAL | Errno::EOPNOTSUPP) => io::Error::new(
                    ErrorKind::Unsupported,
                    "the kernel has no nf_tables (try `modprobe nf_tables`)",
                ),
                _ => error,
            }
        })
    }

    /// Changes with each transaction of any program.
    pub fn generation(&self) -> io::Result<u32> {
        let found = self.query(message(GET_GENERATION, 0, None), |_, all| big(all, 1))?;
        found.first().copied().ok_or(Errno::EINVAL.into())
    }

    /// The handle of a table that exists and is not dormant. A table that is created again gets another.
    pub fn active_table(&self, family: Family, name: &str) -> io::Result<Option<u64>> {
        const FLAGS: u16 = 2;
        const HANDLE: u16 = 4;
        const DORMANT: u32 = 1;
        let read = |_, all: &[u8]| handle(all, HANDLE).zip(big(all, FLAGS));
        let found = self.table(family, name, read)?;
        Ok(found.and_then(|(handle, flags)| (flags & DORMANT == 0).then_some(handle)))
    }

    pub fn has_table(&self, family: Family, name: &str) -> io::Result<bool> {
        Ok(self.table(family, name, |_, _| Some(()))?.is_some())
    }

    fn table<T>(
        &self,
        family: Family,
        name: &str,
        read: impl FnMut(u8, &[u8]) -> Option<T>,
    ) -> io::Result<Option<T>> {
        match self.query(message(GET_TABLE, 0, Some(family)).string(TABLE, name), read) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            found => Ok(found?.pop()),
        }
    }

    /// Of all tables for IPv4 and IPv6.
    pub fn base_chains(&self) -> io::Result<Vec<BaseChain>> {
        const POLICY: u16 = 5;
        self.query(message(GET_CHAIN, DUMP, None), |family, all| {
            let hook = big(attribute(all, CHAIN_HOOK)?, 1)?;
            let hooks = [Hook::Input, Hook::Forward, Hook::Output];
            let families = [Family::Inet, Family::Ip, Family::Ip6];
            let chain = BaseChain {
                family: families.into_iter().find(|one| *one as u8 == family)?,
                table: string(all, TABLE)?.to_owned(),
                name: string(all, CHAIN_NAME)?.to_owned(),
                hook: hooks.into_iter().find(|one| *one as u32 == hook)?,
                drops_by_default: big(all, POLICY) == Some(0),
            };
            (string(all, CHAIN_TYPE)? == "filter").then_some(chain)
        })
    }

    /// The rules of a chain, or of all chains of the table, in their order.
    pub fn rules(
        &self,
        family: Family,
        table: &str,
        chain: Option<&str>,
    ) -> io::Result<Vec<ListedRule>> {
        let request = message(GET_RULE, DUMP, Some(family)).string(TABLE, table);
        let request = chain.iter().fold(request, |request, chain| request.string(PARENT, chain));
        self.query(request, |_, all| ListedRule::read(all))
    }

    /// `read` gets the family and the attributes of each answer.
    fn query<T>(
        &self,
        request: Message,
        mut read: impl FnMut(u8, &[u8]) -> Option<T>,
    ) -> io::Result<Vec<T>> {
        let mut found = vec![];
        self.0.exchange(&request.finish(), &mut |answer| {
            found
                .extend(answer.split_first_chunk::<4>().and_then(|(head, all)| read(head[0], all)));
        })?;
        Ok(found)
    }

    /// Asks for room for a transaction of `size` bytes, and returns the room granted.
    pub(super) fn reserve(&self, size: usize) -> io::Result<usize> {
        const FRAME: usize = 64;
        self.0.reserve(size + FRAME)
    }

    pub(super) fn transact(&self, messages: &[Vec<u8>]) -> io::Result<()> {
        let [mut bytes, end] = [BATCH_BEGIN, BATCH_END]
            .map(|kind| Message::new(kind, 0, &[0, 0, 0, SUBSYSTEM]).finish());
        messages.iter().chain([&end]).for_each(|message| bytes.extend_from_slice(message));
        self.0.exchange(&bytes, &mut |_| {}).map_err(|error| {
            let hint = match error.raw_os_error().map(Errno::from_raw) {
                Some(Errno::EMSGSIZE) => {
                    "in rootless mode, the sysctl net.core.wmem_max has to be raised"
                }
                Some(Errno::ENOENT) => "the table was removed, or the kernel lacks a module nft_*",
                _ => return error,
            };
            io::Error::new(error.kind(), format!("{error}: {hint}"))
        })
    }
}

impl ListedRule {
    fn read(all: &[u8]) -> Option<Self> {
        let chain = string(all, PARENT)?.to_owned();
        let mut rule = Self { chain, handle: handle(all, RULE_HANDLE)?, ..Self::default() };
        if let Some([0, _, comment @ ..]) = attribute(all, USER_DATA) {
            rule.comment = text(comment);
        }
        for (_, expression) in attributes(attribute(all, EXPRESSIONS).unwrap_or_default()) {
            rule.note(string(expression, 1)?, attribute(expression, 2).unwrap_or_default());
        }
        Some(rule)
    }

    fn note(&mut self, name: &str, data: &[u8]) {
        let extension = string(data, 1).filter(|_| matches!(name, "match" | "target"));
        match extension.unwrap_or(name) {
            "counter" | "log" | "LOG" => {}
            // The form in which `iptables-restore` brings a comment back.
            "comment" => self.comment = attribute(data, 3).and_then(text),
            "reject" | "REJECT" => self.verdict = Some(Verdict::Drop),
            "immediate" => self.verdict = read_verdict(data),
            _ => {
                let compared = attribute(data, 3).filter(|_| name == "cmp");
                self.constants.extend(compared.and_then(|it| attribute(it, VALUE)).map(Vec::from));
                self.conditions.push(name.to_owned());
            }
        }
    }
}

fn read_verdict(immediate: &[u8]) -> Option<Verdict> {
    let verdict = attribute(attribute(immediate, 2)?, 2)?;
    let chain = || string(verdict, 2).map(str::to_owned);
    match big(verdict, 1)? as i32 {
        0 => Some(Verdict::Drop),
        1 => Some(Verdict::Accept),
        JUMP => chain().map(Verdict::Jump),
        GOTO => chain().map(Verdict::Goto),
        RETURN => Some(Verdict::Return),
        _ => None,
    }
}

fn text(bytes: &[u8]) -> Option<String> {
    Some(std::ffi::CStr::from_bytes_until_nul(bytes).ok()?.to_string_lossy().into_owned())
}

fn big(all: &[u8], kind: u16) -> Option<u32> {
    attribute(all, kind)?.try_into().ok().map(u32::from_be_bytes)
}

fn handle(all: &[u8], kind: u16) -> Option<u64> {
    attribute(all, kind)?.try_into().ok().map(u64::from_be_bytes)
}
