//! CFSSL's commands and server, and kubeadm's commands for a cluster's PKI, on the `certs` library.
//!
//! ```text
//! arguments ─ flag ─▶ command ─▶ commands/* ─▶ output (JSON on stdout, log lines on stderr)
//!                                   │
//!             request, config ──────┴─▶ sign ─▶ certs::x509
//! ```
//!
//! Commands read and write files and print. Decisions are in pure functions that the server behind
//! `certs serve` uses too.

mod authority;
mod bundle;
mod cluster;
mod command;
mod commands;
mod config;
mod database;
mod describe;
mod failure;
mod flag;
mod help;
mod input;
mod json;
mod key_change;
mod log;
mod ocsp;
mod output;
mod program;
mod remote;
mod request;
mod revocation;
mod runtime;
mod scan;
mod self_signing;
mod serve;
mod sign;
mod signer;

use std::ffi::OsString;
use std::net::IpAddr;
use std::path::PathBuf;
use std::process::ExitCode;

pub use self::key_change::{ChangeKeys, KeyAction, KeyChange, Perform};

/// The program that the binary was called as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    /// `coracle certs`.
    Certs,
    Cfssl,
    CfsslJson,
    CfsslCertinfo,
    CfsslBundle,
    CfsslNewkey,
    CfsslScan,
    /// A program of CFSSL that is not included.
    Mkbundle,
    Multirootca,
}

impl Program {
    /// The program for the name that the binary was called by.
    pub fn called(name: &str) -> Option<Self> {
        const NAMED: [Program; 8] = [
            Program::Cfssl,
            Program::CfsslJson,
            Program::CfsslCertinfo,
            Program::CfsslBundle,
            Program::CfsslNewkey,
            Program::CfsslScan,
            Program::Mkbundle,
            Program::Multirootca,
        ];
        NAMED.into_iter().find(|program| program.name() == name)
    }

    /// Its name on the command line.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Certs => "coracle certs",
            Self::Cfssl => "cfssl",
            Self::CfsslJson => "cfssljson",
            Self::CfsslCertinfo => "cfssl-certinfo",
            Self::CfsslBundle => "cfssl-bundle",
            Self::CfsslNewkey => "cfssl-newkey",
            Self::CfsslScan => "cfssl-scan",
            Self::Mkbundle => "mkbundle",
            Self::Multirootca => "multirootca",
        }
    }

    /// The command that the program consists of; none if it has several or is not included.
    pub(crate) fn only_command(self) -> Option<&'static str> {
        match self {
            Self::Certs | Self::Cfssl | Self::Mkbundle | Self::Multirootca => None,
            Self::CfsslJson => Some("json"),
            Self::CfsslCertinfo => Some("certinfo"),
            Self::CfsslBundle => Some("bundle"),
            Self::CfsslNewkey => Some("genkey"),
            Self::CfsslScan => Some("scan"),
        }
    }

    /// The program that writes JSON output to files, for examples in help texts.
    pub(crate) fn json_writer(self) -> &'static str {
        match self {
            Self::Certs => "coracle certs json",
            _ => "cfssljson",
        }
    }
}

/// The binary's rule for which cluster a command means. Takes `--cluster` and `--data-dir`, tells the
/// user its choice, and returns the data directory.
pub type ChooseCluster = fn(Option<&str>, Option<&str>, Effect) -> anyhow::Result<PathBuf>;

/// The effect of a command on a cluster's PKI.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    Creates,
    Keeps,
    /// It replaces certificates with new ones.
    Renews,
    /// It ends the validity of certificates.
    Revokes,
}

/// Defaults that the calling binary provides.
#[derive(Debug, Default)]
pub struct Host {
    /// Without it only `--data-dir` and `--cert-dir` lead to a cluster's PKI.
    pub choose_cluster: Option<ChooseCluster>,
    /// Without it a command changes one PKI alone.
    pub change_keys: Option<ChangeKeys>,
    /// Recognizes the data directory of a cluster, which takes the automatic steps of its rollovers itself.
    pub is_data_dir: Option<fn(&std::path::Path) -> bool>,
    /// This host's name as a node of a cluster.
    pub node_name: String,
    /// Address at which other hosts reach this one.
    pub address: Option<IpAddr>,
}

/// Runs `program` with its arguments. Exit codes: 0 success, 1 failure, 2 wrong usage.
pub fn run(program: Program, words: Vec<OsString>, host: &Host) -> ExitCode {
    program::run(program, words, host)
}

/// A command for shell completion.
pub struct CommandOverview {
    pub name: &'static str,
    pub summary: &'static str,
    pub flags: Vec<FlagOverview>,
}

pub struct FlagOverview {
    pub name: &'static str,
    pub help: &'static str,
    pub takes_value: bool,
}

/// All commands with their flags.
pub fn overview() -> Vec<CommandOverview> {
    let flag = |flag: &flag::Flag| FlagOverview {
        name: flag.name,
        help: flag.help,
        takes_value: flag.kind != flag::Kind::Switch,
    };
    let told = commands::all().map(|command| CommandOverview {
        name: command.name,
        summary: command.summary,
        flags: command.flags.iter().map(flag).collect(),
    });
    told.collect()
}
