//! All commands, and the subset that each program name lists.

use std::ffi::OsString;

use clap::builder::Resettable;
use clap::error::ErrorKind;
use clap::{Args, FromArgMatches, Subcommand};

use super::flag_order::reorder;
use super::go_flags::with_go_syntax;
use super::{Global, Snapshot, auth, check, cluster, concurrency, kv, lease, mirror, offline};
use crate::Effect;

/// Name under which the program runs. It decides on the listed commands and the exit codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProgramName {
    /// Part of `coracle`: 1 for failures, 2 for wrong usage.
    Ctl,
    Etcdctl,
    Etcdutl,
}

impl ProgramName {
    pub fn named(name: &str) -> Self {
        match name {
            "etcdctl" => Self::Etcdctl,
            "etcdutl" => Self::Etcdutl,
            _ => Self::Ctl,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Ctl => "ctl",
            Self::Etcdctl => "etcdctl",
            Self::Etcdutl => "etcdutl",
        }
    }
}

/// A whole command line.
#[derive(Debug)]
pub struct Arguments {
    pub(crate) called: ProgramName,
    pub(crate) global: Global,
    pub(crate) command: Command,
}

/// Read, write, back up and administer an etcd store, as etcdctl and etcdutl do
///
/// Without `--endpoints` the running cluster of this host is used, with its certificates: the one
/// that flags or variables name, that of kubectl's current context, or that of `coracle up`, which
/// `etcdctl` prefers; else 127.0.0.1:2379.
#[derive(Debug, Args)]
struct CommandLine {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Get a key or a range of keys
    Get(kv::Get),
    /// Put a value; without one it is read from standard input
    Put(kv::Put),
    /// Delete a key or a range of keys
    Del(kv::Del),
    /// Run the transaction on standard input
    ///
    /// Three lists, each ended by an empty line: compares, as `mod("key") > "0"` (also version,
    /// create, value, lease; operators =, !=, <, >); requests to run if all are true; requests to run
    /// otherwise, as `put key "value"`, `get key`, `del key`.
    Txn(kv::Txn),
    /// Compact the history before a revision
    Compaction(kv::Compaction),
    /// Print changes of a key or a range of keys as they happen
    Watch(kv::Watch),
    /// Grant, revoke, renew and list leases
    #[command(subcommand)]
    Lease(lease::Lease),
    /// List, add, remove, update and promote members
    #[command(subcommand)]
    Member(cluster::Member),
    /// Print health, status or hash of each endpoint
    Endpoint(cluster::Endpoint),
    /// List and clear alarms
    #[command(subcommand)]
    Alarm(cluster::Alarm),
    /// Return free space inside the store to the file system
    Defrag(cluster::Defrag),
    /// Transfer leadership to another member
    MoveLeader(cluster::MoveLeader),
    /// Save, inspect, restore and convert snapshots
    #[command(subcommand)]
    Snapshot(Snapshot),
    /// Copy keys and their changes to another cluster until interrupted
    MakeMirror(mirror::MakeMirror),
    /// Acquire a lock, and hold it until interrupted or while a command runs
    Lock(concurrency::Lock),
    /// Take part in an election, or observe one
    Elect(concurrency::Elect),
    /// Turn authentication on and off
    #[command(subcommand)]
    Auth(auth::Auth),
    /// Add, delete and list users, and change their passwords and roles
    #[command(subcommand)]
    User(auth::User),
    /// Add, delete and list roles, and change their permissions
    #[command(subcommand)]
    Role(auth::Role),
    /// Measure the performance of the cluster
    #[command(subcommand)]
    Check(check::Check),
    /// Prepare the cluster for a downgrade to an older version
    #[command(subcommand)]
    Downgrade(cluster::Downgrade),
    /// Print the hash of a file's history
    Hashkv(offline::HashKv),
    /// Migrate an etcd data directory to another version
    Migrate(offline::Migrate),
    /// Print a completion script for a shell
    Completion(offline::Completion),
    /// Print the version of this program and of the etcd API
    Version,
}

impl Command {
    pub fn effect(&self) -> Effect {
        match self {
            Self::Del(_)
            | Self::Compaction(_)
            | Self::Lease(lease::Lease::Revoke { .. })
            | Self::Member(cluster::Member::Remove { .. })
            | Self::User(auth::User::Delete { .. })
            | Self::Role(auth::Role::Delete { .. }) => Effect::Removes,
            Self::Snapshot(Snapshot::Save(_)) => Effect::Saves,
            Self::Get(_)
            | Self::Watch(_)
            | Self::Endpoint(_)
            | Self::Member(cluster::Member::List { .. })
            | Self::Lease(lease::Lease::List | lease::Lease::Timetolive { .. })
            | Self::User(auth::User::List | auth::User::Get { .. })
            | Self::Role(auth::Role::List | auth::Role::Get { .. })
            | Self::Auth(auth::Auth::Status)
            | Self::Alarm(cluster::Alarm::List) => Effect::Keeps,
            // A command that is not known to read may write.
            _ => Effect::Writes,
        }
    }
}

/// Commands that work on files: etcdutl's.
const OFFLINE: [&str; 6] = ["snapshot", "defrag", "hashkv", "migrate", "completion", "version"];
/// The subset of them that etcdctl does not have.
const ONLY_OFFLINE: [&str; 2] = ["hashkv", "migrate"];

impl Args for Arguments {
    fn augment_args(command: clap::Command) -> clap::Command {
        with_go_syntax(CommandLine::augment_args(command))
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        with_go_syntax(CommandLine::augment_args_for_update(command))
    }
}

impl FromArgMatches for Arguments {
    fn from_arg_matches(matches: &clap::ArgMatches) -> Result<Self, clap::Error> {
        let CommandLine { global, command } = CommandLine::from_arg_matches(matches)?;
        Ok(Self { called: ProgramName::Ctl, global, command })
    }

    fn update_from_arg_matches(&mut self, matches: &clap::ArgMatches) -> Result<(), clap::Error> {
        *self = Self { called: self.called, ..Self::from_arg_matches(matches)? };
        Ok(())
    }
}

/// Builds the clap command of a program, for parsing and for completion scripts.
pub fn program(called: ProgramName) -> clap::Command {
    let command = clap::Command::new(called.name())
        .version(env!("CARGO_PKG_VERSION"))
        .arg_required_else_help(true)
        .subcommand_required(true);
    let mut command = Arguments::augment_args(command);
    let hidden: Vec<String> = command
        .get_subcommands()
        .map(|subcommand| subcommand.get_name().to_owned())
        .filter(|name| match called {
            ProgramName::Ctl => false,
            ProgramName::Etcdctl => ONLY_OFFLINE.contains(&name.as_str()),
            ProgramName::Etcdutl => !OFFLINE.contains(&name.as_str()),
        })
        .collect();
    if called != ProgramName::Ctl {
        // For the stock programs `--cluster` is a switch of two commands, and nothing else.
        command = command
            .mut_arg("cluster_name", |arg| arg.alias(Resettable::Reset).long("cluster-name"));
    }
    if called == ProgramName::Etcdutl {
        let is_write_out = |arg: &clap::Arg| arg.get_id() == "write_out";
        command = command.mut_args(|arg| if is_write_out(&arg) { arg } else { arg.hide(true) });
    }
    for name in hidden {
        command = command.mut_subcommand(name, |subcommand| subcommand.hide(true));
    }
    command
}

/// Help of the innermost subcommand given, to print if its own subcommand is missing. clap does so by
/// itself only if no environment variable is set either.
fn help(called: ProgramName, words: &[OsString]) -> clap::Error {
    let mut command = program(called);
    command.build();
    let mut inner = &command;
    for word in words.iter().skip(1).filter_map(|word| word.to_str()) {
        match inner.find_subcommand(word) {
            Some(found) => inner = found,
            None if word.starts_with('-') => {}
            None => break,
        }
    }
    let text = inner.clone().render_help();
    clap::Error::raw(ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand, text)
}

/// Parses a command line, including `argv[0]`.
pub fn parse(called: ProgramName, words: Vec<OsString>) -> Result<Arguments, clap::Error> {
    let program = program(called);
    let words = reorder(&program, words);
    let matches = program.try_get_matches_from(&words).map_err(|error| {
        if error.kind() == ErrorKind::MissingSubcommand { help(called, &words) } else { error }
    })?;
    let arguments = Arguments::from_arg_matches(&matches)?;
    Ok(Arguments { called, ..arguments })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(words: &[&str]) -> Result<Arguments, clap::Error> {
        let words = std::iter::once(&"etcdctl").chain(words).map(OsString::from).collect();
        parse(ProgramName::Etcdctl, words)
    }

    #[test]
    fn the_command_lines_are_consistent() {
        for called in [ProgramName::Ctl, ProgramName::Etcdctl, ProgramName::Etcdutl] {
            program(called).debug_assert();
        }
    }

    #[test]
    fn every_command_is_parsed() {
        for line in [
            "get k",
            "get --prefix k -w json --order=descend --sort-by modify",
            "get a b --consistency s --limit 3 --rev -1",
            "--cacert a --cert b --key c get k",
            "put k v --key c --cert b --lease 1f",
            "put k -- -v",
            "del a b --range --prev-kv=false",
            "txn -i",
            "watch --rev 3 k",
            "watch k -- echo --rev hello",
            "watch -i",
            "lease grant 10",
            "lease keep-alive --once a1",
            "lease timetolive a1 --keys",
            "member list --consistency=s",
            "mem li",
            "member add m1 --peer-urls=http://a:1,http://b:2 --learner",
            "member update a1 --peer-urls http://a:1",
            "member promote a1",
            "endpoint --cluster status",
            "endpoint status --cluster",
            "endpoint hashkv --rev 3",
            "alarm list",
            "defrag --cluster",
            "defrag --data-dir d",
            "move-leader a1",
            "snapshot restore f --data-dir d",
            "compaction 4 --physical",
            "make-mirror http://a:1 --prefix a --dest-prefix b --max-txn-ops 3",
            "lock l --ttl 3 echo a b",
            "lock l -- ls -l",
            "elect e p",
            "elect -l e",
            "auth enable",
            "user add a:b",
            "user add a --interactive=false",
            "user get a --detail",
            "user grant-role a r",
            "role grant-permission r READWRITE k --prefix",
            "role revoke-permission r k z",
            "check perf --load small",
            "check datascale --load=xl --auto-compact",
            "downgrade validate 3.5",
            "downgrade cancel",
            "hashkv f",
            "migrate --data-dir d --target-version 3.6",
            "completion powershell",
            "version",
            "--user root:x --password y get k",
            "get k --insecure-skip-tls-verify=false --insecure-transport=false",
            "get k --limit 1 --limit 2",
            "--consistency s get a",
            "--limit=2 --prefix=true get a",
        ] {
            if let Err(error) = of(&line.split(' ').collect::<Vec<_>>()) {
                panic!("{line:?}: {error}");
            }
        }
    }

    #[test]
    fn a_cluster_is_named_beside_the_switch_of_etcdctl() {
        for (line, name, is_switched_on) in [
            ("get k --cluster dev", Some("dev"), false),
            ("--cluster dev member list", Some("dev"), false),
            ("--cluster dev endpoint status --cluster", Some("dev"), true),
            ("endpoint --cluster status --cluster-name dev", Some("dev"), true),
            ("--cluster-name dev defrag", Some("dev"), false),
            ("--cluster=true defrag", None, true),
        ] {
            let words = std::iter::once("ctl").chain(line.split(' ')).map(OsString::from);
            let arguments = parse(ProgramName::Ctl, words.collect()).expect(line);
            let switch = matches!(
                arguments.command,
                Command::Endpoint(cluster::Endpoint { cluster: true, .. })
                    | Command::Defrag(cluster::Defrag { cluster: true, .. })
            );
            let found = (arguments.global.cluster_name.as_deref(), switch);
            assert_eq!(found, (name, is_switched_on), "{line}");
        }
        assert!(of(&["get", "k", "--cluster", "dev"]).is_err());
    }

    #[test]
    fn wrong_command_lines_are_refused() {
        for line in [
            "get",
            "get a b c",
            "put",
            "lease grant ten",
            "lease revoke xyz",
            "snapshot restore",
            "frobnicate",
            "get k --frobnicate",
            "get k --prefix=maybe",
            "role grant-permission r all k",
        ] {
            assert!(of(&line.split(' ').collect::<Vec<_>>()).is_err(), "{line:?}");
        }
    }

    #[test]
    fn the_last_of_a_repeated_option_counts() {
        let Command::Get(get) =
            of(&["get", "k", "--limit", "1", "--limit=2"]).expect("fine").command
        else {
            panic!("get");
        };
        assert_eq!((get.limit, get.prefix), (2, false));
    }
}
