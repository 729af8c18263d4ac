//! Text of `coracle store --help`: examples, then every flag.

use std::fmt::Write as _;

use crate::flags::{self, Support};
use crate::settings::ProgramName;

const COLUMN: usize = 2;
const HELP_INDENT: usize = 6;

pub fn print(program: ProgramName) {
    print!("{}", text(program));
}

pub fn usage_hint(program: ProgramName) -> String {
    format!("see `{} --help`", called(program))
}

fn called(program: ProgramName) -> &'static str {
    match program {
        ProgramName::Coracle => "coracle store",
        ProgramName::Etcd => "etcd",
    }
}

fn text(program: ProgramName) -> String {
    let name = called(program);
    let data_dir = match program {
        ProgramName::Coracle => {
            "/var/lib/coracle-store for root, else $XDG_DATA_HOME/coracle-store"
        }
        ProgramName::Etcd => "${name}.etcd",
    };
    let mut text = format!(
        "Run one member of an etcd-compatible store, with etcd's flags.

Usage: {name} [--flag value | --flag=value]...

One member on this machine:
  {name} --data-dir /tmp/store

The first of three members, with TLS between them and towards clients:
  {name} --name a --data-dir /var/lib/store \\
    --listen-client-urls https://10.0.0.1:2379 --advertise-client-urls https://10.0.0.1:2379 \\
    --listen-peer-urls https://10.0.0.1:2380 --initial-advertise-peer-urls https://10.0.0.1:2380 \\
    --initial-cluster a=https://10.0.0.1:2380,b=https://10.0.0.2:2380,c=https://10.0.0.3:2380 \\
    --cert-file a.crt --key-file a.key --trusted-ca-file ca.crt \\
    --peer-cert-file a.crt --peer-key-file a.key --peer-trusted-ca-file ca.crt
  Certificates are read again when their files change; no restart is needed.

A member that joins a running cluster, after `etcdctl member add`:
  {name} --name d --initial-cluster-state existing --initial-cluster … …

Each flag can also be set in the environment (--data-dir as ETCD_DATA_DIR; flags take precedence). With
--config-file all settings come from that file.

The member logs `ready to serve client requests` once it is; SIGINT and SIGTERM stop it in order.
"
    );
    for section in flags::SECTIONS {
        let _ = write!(text, "\n{}:\n", section.title);
        for flag in section.flags.iter().filter(|flag| flag.support == Support::Works) {
            let default = match (flag.name, program) {
                ("data-dir", _) => data_dir,
                ("log-format", ProgramName::Coracle) => "console",
                _ => flag.default,
            };
            let shown = if default.is_empty() { String::new() } else { format!(" [{default}]") };
            let _ = writeln!(text, "{:COLUMN$}--{}{shown}", "", flag.name);
            let _ = writeln!(text, "{:HELP_INDENT$}{}", "", flag.help);
        }
    }
    text.push_str("\nAccepted without effect:\n");
    push_names(&mut text, |support| matches!(support, Support::Idle(_)));
    text.push_str("\nNot supported; refused unless set to the default:\n");
    push_names(&mut text, |support| matches!(support, Support::Refused(_)));
    text
}

fn push_names(text: &mut String, which: impl Fn(Support) -> bool) {
    for flag in flags::all().filter(|flag| which(flag.support)) {
        let (Support::Idle(why) | Support::Refused(why)) = flag.support else { continue };
        let _ = writeln!(text, "{:COLUMN$}--{}: {why}", "", flag.name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flag_is_there() {
        let text = text(ProgramName::Etcd);
        for flag in flags::all() {
            assert!(text.contains(&format!("--{}", flag.name)), "{}", flag.name);
        }
    }
}
