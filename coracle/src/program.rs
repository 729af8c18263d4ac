//! Selects the program to run by the name of the executable (`argv[0]`) and the command.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::Parser;
use cluster::alone::{apiserver, kubelet, store};
use cluster::logging;
use cluster::{clean, image, inspect, token};

use crate::choice::LocalClusters;
use crate::cli::{Cli, Command};
use crate::snapshots::StoreSnapshots;
use crate::{completion, exit, help, version};

/// Runs the program that `arguments[0]` names: `etcd`, `ctl`, `etcdctl`, `etcdutl`, `kube-apiserver`,
/// `kubelet`, `cfssl` or `cfssljson` by those names, else `coracle` itself.
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let name = arguments.first().map(called_name).unwrap_or_default();
    let arguments = crate::go_flags::translate(&name, arguments);
    if let Some(name) = ctl::NAMES.into_iter().find(|known| *known == name) {
        return match ctl::parse(name, arguments) {
            Ok(arguments) => run_ctl(arguments),
            Err(error) => ctl::refuse(name, &error),
        };
    }
    if crate::kind::is_name(&name) {
        return crate::kind::run_by_name(&arguments);
    }
    if name == "ezctl" {
        return crate::operate::run_ezctl(arguments);
    }
    if name == "kubeadm"
        && let Some(code) = crate::kubeadm::run_by_name(&arguments)
    {
        return code;
    }
    if name == "etcd" {
        return store::run(store::ProgramName::Etcd, arguments.into_iter().skip(1).collect());
    }
    if let Some(program) = certs_tool::Program::called(&name) {
        return run_certs(program, arguments.into_iter().skip(1).collect());
    }
    // Unknown to clap, which would offer them for completion.
    match arguments.get(1).and_then(|command| command.to_str()) {
        Some(completion::names::COMMAND) => return completion::names::run(&arguments[2..]),
        Some(help::reference::COMMAND) => {
            print!("{}", help::reference::markdown());
            return ExitCode::SUCCESS;
        }
        Some(_) | None => {}
    }
    // `certs` and `store` take the flags of CFSSL and etcd, in Go's syntax, which clap cannot parse.
    if arguments.get(1).is_some_and(|command| command == "certs") {
        return run_certs(certs_tool::Program::Certs, arguments.into_iter().skip(2).collect());
    }
    if arguments.get(1).is_some_and(|command| command == "store") {
        return store::run(store::ProgramName::Coracle, arguments.into_iter().skip(2).collect());
    }
    // Upstream's programs have a `--config` of their own.
    let is_own = !name.starts_with("kube");
    let arguments =
        match if is_own { cluster::cluster_file::expand(arguments) } else { Ok(arguments) } {
            Ok(arguments) => arguments,
            Err(refusal) => return exit::of_result(Err(refusal.into())),
        };
    let is_kubelet = name == "kubelet"
        || arguments.get(1).is_some_and(|command| command == "kubelet" || command == "agent");
    let arguments = match if is_kubelet { kubelet::translate(arguments) } else { Ok(arguments) } {
        Ok(arguments) => arguments,
        Err(refusal) => return exit::of_result(Err(refusal.into())),
    };
    if name == "kubelet" {
        return run_kubelet(arguments);
    }
    if name == "kube-proxy" {
        let command = ["coracle", "proxy"].map(OsString::from);
        return run(command.into_iter().chain(arguments.into_iter().skip(1)).collect());
    }
    if name == "kube-apiserver" {
        return run_apiserver(arguments);
    }
    let arguments = match cluster::alone::component::translate(&name, arguments) {
        Ok(arguments) => arguments,
        Err(refusal) => return exit::of_result(Err(refusal.into())),
    };
    let arguments = match arguments.get(1).and_then(|command| command.to_str()) {
        Some("ctl") => reorder_ctl_flags(arguments),
        Some("apiserver") => match apiserver::translate(arguments) {
            Ok(arguments) => arguments,
            Err(refusal) => return exit::of_result(Err(refusal.into())),
        },
        _ => arguments,
    };
    let cli = match Cli::read(&arguments) {
        Ok(cli) => cli,
        Err(error) => {
            return help::answer(&error, arguments.get(1..).unwrap_or_default())
                .unwrap_or_else(|| exit::of_usage(&error));
        }
    };
    dispatch(cli, &arguments)
}

/// `coracle ctl --consistency s get a` is accepted, as by etcdctl.
fn reorder_ctl_flags(mut arguments: Vec<OsString>) -> Vec<OsString> {
    let words = arguments.split_off(1);
    arguments.extend(ctl::reorder_flags(words));
    arguments
}

fn dispatch(cli: Cli, line: &[OsString]) -> ExitCode {
    logging::start(&cli.log);
    if let Command::Up(_)
    | Command::Server(_)
    | Command::Agent(_)
    | Command::Kubelet(_)
    | Command::Image(_) = cli.command
    {
        cluster::host::shell::reset();
    }
    let result = match cli.command {
        Command::Up(arguments) => crate::up::run(*arguments, line),
        Command::Status(arguments) => match inspect::status::run(&arguments) {
            Ok(code) => return code,
            Err(error) => Err(error),
        },
        Command::Logs(arguments) => inspect::logs::run(&arguments),
        Command::Bundle(arguments) => inspect::bundle::run(&arguments),
        Command::Server(arguments) => cluster::server::run(*arguments),
        Command::Agent(arguments) => cluster::server::agent::run(*arguments),
        Command::Witness(arguments) => cluster::server::witness::run(arguments),
        // Reached only if options precede the command, as in `coracle --log-level debug store`.
        Command::Store(_) => Err(exit::Usage(
            "put the options after `store`: it takes etcd's, which include --log-level and \
             --log-format"
                .to_owned(),
        )
        .into()),
        Command::Certs(_) => Err(exit::Usage(
            "put the options after `certs COMMAND`: it takes CFSSL's, which include -loglevel"
                .to_owned(),
        )
        .into()),
        Command::Ctl(arguments) => return run_ctl(*arguments),
        Command::Apiserver(options) => apiserver::run(&options),
        Command::ControllerManager(options) => cluster::alone::component::run_controllers(*options),
        Command::Scheduler(options) => cluster::alone::component::run_scheduler(*options),
        Command::Explain(arguments) => cluster::explain::run(&arguments),
        Command::Proxy(options) => cluster::alone::proxy::run(&options),
        Command::Kubelet(options) => kubelet::run(&options),
        Command::Kubeadm(command) => cluster::kubeadm::run(command),
        Command::Kind(arguments) => return crate::kind::run(&arguments),
        Command::Token(arguments) => token::run(&arguments),
        Command::Dns(options) => cluster::alone::dns::run(&options),
        Command::Network(options) => cluster::alone::pod_network::run(&options),
        Command::Image(arguments) => image::run(arguments),
        Command::Registry(arguments) => cluster::local_registry::run(arguments),
        Command::Node(arguments) => cluster::up::neighbours::command::run(arguments),
        Command::Doctor(arguments) => cluster::doctor::run(&arguments),
        Command::Clean(arguments) => clean::run(arguments),
        Command::Lifecycle(command) => crate::operate::run(&command),
        Command::Completion(arguments) => completion::run(&arguments),
        Command::Version(arguments) => version::run(&arguments),
    };
    exit::of_result(result)
}

fn run_apiserver(arguments: Vec<OsString>) -> ExitCode {
    let arguments = match apiserver::translate(arguments) {
        Ok(arguments) => arguments,
        Err(refusal) => return exit::of_result(Err(refusal.into())),
    };
    match apiserver::Cli::try_parse_from(arguments) {
        Ok(cli) => {
            logging::start(&cli.log);
            exit::of_result(apiserver::run(&cli.options))
        }
        Err(error) => exit::of_usage(&error),
    }
}

fn run_kubelet(arguments: Vec<OsString>) -> ExitCode {
    match kubelet::Cli::try_parse_from(arguments) {
        Ok(cli) => {
            logging::start(&cli.log);
            cluster::host::shell::reset();
            exit::of_result(kubelet::run(&cli.options))
        }
        Err(error) => exit::of_usage(&error),
    }
}

fn run_certs(program: certs_tool::Program, words: Vec<OsString>) -> ExitCode {
    let host = certs_tool::Host {
        choose_cluster: Some(crate::choice::for_certs),
        node_name: cluster::node_name::host_name(),
        address: Some(cluster::host::address::advertised_address(
            std::net::Ipv4Addr::UNSPECIFIED.into(),
        )),
    };
    certs_tool::run(program, words, &host)
}

fn run_ctl(arguments: ctl::Arguments) -> ExitCode {
    ctl::run(arguments, &ctl::Host { snapshots: &StoreSnapshots, clusters: &LocalClusters })
}

/// File name of `argv[0]`.
fn called_name(path: &OsString) -> String {
    Path::new(path).file_name().unwrap_or_default().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use crate::program::called_name;

    #[test]
    fn the_directory_does_not_matter() {
        assert_eq!(called_name(&"/usr/local/bin/etcdctl".into()), "etcdctl");
        assert_eq!(called_name(&"coracle".into()), "coracle");
    }
}
