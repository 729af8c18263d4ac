//! Selects the program to run by the name of the executable (`argv[0]`) and the command.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use alone::{apiserver, store};
use run_process::logging;

use crate::choice::LocalClusters;
use crate::cli::{Cli, Command};
use crate::snapshots::StoreSnapshots;
use crate::{completion, exit, habits, help, node, test_commands, version};

/// Runs the program that `arguments[0]` names: `etcd`, `ctl`, `etcdctl`, `etcdutl`, `kube-apiserver`,
/// `kubelet`, `cfssl` or `cfssljson` by those names, kubectl's plug-ins by theirs, else `coracle` itself.
pub fn run(mut arguments: Vec<OsString>) -> ExitCode {
    let name = arguments.first().map(called_name).unwrap_or_default();
    if let Some(command @ ("history" | "undo")) = name.strip_prefix("kubectl-") {
        arguments.splice(..1, ["coracle", command].map(OsString::from));
    }
    if let Some(name) = ctl::NAMES.into_iter().find(|known| *known == name) {
        return match ctl::parse(name, arguments) {
            Ok(arguments) => run_ctl(arguments),
            Err(error) => ctl::refuse(name, &error),
        };
    }
    if let Some(code) = node::run_by_name(&name, &arguments) {
        return code;
    }
    if name == "k3d" {
        return exit::of_result(Err(exit::Usage(habits::NOT_K3D.to_owned()).into()));
    }
    if name == "etcd" {
        return store::run(store::ProgramName::Etcd, arguments.into_iter().skip(1).collect());
    }
    if let Some(program) = certs_tool::Program::called(&name) {
        return run_certs(program, arguments.into_iter().skip(1).collect());
    }
    // Unknown to clap, which would offer them for completion.
    match arguments.get(1).and_then(|command| command.to_str()) {
        Some(completion::NAMES) => return completion::print_values(&arguments[2..]),
        Some(completion::WORDS) => return completion::print_words(&arguments[2..]),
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
    let arguments = match node::translate(&name, arguments) {
        Ok(arguments) => arguments,
        Err(refusal) => return exit::of_result(Err(refusal)),
    };
    let mut arguments = match alone::flags::translate(&name, arguments) {
        Ok(arguments) => arguments,
        Err(refusal) => return exit::of_result(Err(refusal.into())),
    };
    if name == "kube-apiserver" {
        return run_apiserver(&arguments);
    }
    if arguments.get(1).is_some_and(|command| command == "ctl") {
        arguments = reorder_ctl_flags(arguments);
    }
    let cli = match Cli::read(&arguments) {
        Ok(cli) => cli,
        Err(error) => {
            let words = arguments.get(1..).unwrap_or_default();
            return help::answer(&error, words)
                .or_else(|| habits::tip(&error, words).map(|tip| exit::of_result(Err(tip.into()))))
                .unwrap_or_else(|| exit::of_usage(&error));
        }
    };
    dispatch(cli)
}

/// `coracle ctl --consistency s get a` is accepted, as by etcdctl.
fn reorder_ctl_flags(mut arguments: Vec<OsString>) -> Vec<OsString> {
    let words = arguments.split_off(1);
    arguments.extend(ctl::reorder_flags(words));
    arguments
}

fn dispatch(cli: Cli) -> ExitCode {
    if !matches!(cli.command, Command::Testing(_) | Command::Node(_)) {
        logging::start(&cli.log);
    }
    let result = match cli.command {
        Command::Testing(command) => return test_commands::run(&command, &cli.log),
        Command::Node(command) => return node::run(*command, &cli.log),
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
        Command::Salvage(arguments) => store::salvage::run(&arguments),
        Command::Apiserver(options) => apiserver::run(&options),
        Command::ControllerManager(options) => alone::component::run_controllers(*options),
        Command::Scheduler(options) => alone::component::run_scheduler(*options),
        Command::Explain(arguments) => alone::explain::run(&arguments),
        #[cfg(feature = "node")]
        Command::Dashboard(arguments) => {
            dashboard::run(&arguments, Some(operate::inspect::published::read))
        }
        #[cfg(not(feature = "node"))]
        Command::Dashboard(arguments) => dashboard::run(&arguments, None),
        Command::History(arguments) => history::history(&arguments),
        Command::Undo(arguments) => history::undo(&arguments),
        Command::Completion(arguments) => completion::run(&arguments),
        Command::Version(arguments) => version::run(&arguments),
    };
    exit::of_result(result)
}

fn run_apiserver(arguments: &[OsString]) -> ExitCode {
    match settings::switches::parse::<settings::api::alone::Cli>(arguments) {
        Ok(cli) => {
            logging::start(&cli.log);
            exit::of_result(apiserver::run(&cli.options))
        }
        Err(error) => exit::of_usage(&error),
    }
}

fn run_certs(program: certs_tool::Program, words: Vec<OsString>) -> ExitCode {
    let host = certs_tool::Host {
        choose_cluster: Some(crate::choice::for_certs),
        change_keys: node::CHANGE_KEYS,
        is_data_dir: Some(local::data_dir::exists),
        node_name: local::node_name::host_name(),
        address: Some(local::address::advertised_address(std::net::Ipv4Addr::UNSPECIFIED.into())),
    };
    certs_tool::run(program, words, &host)
}

fn run_ctl(arguments: ctl::Arguments) -> ExitCode {
    let host = ctl::Host {
        snapshots: &StoreSnapshots,
        clusters: &LocalClusters,
        no_quorum_code: local::exit::Cause::NoQuorum.exit_code(),
    };
    ctl::run(arguments, &host)
}

/// File name of `argv[0]`.
fn called_name(path: &OsString) -> String {
    Path::new(path).file_name().unwrap_or_default().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::called_name;

    #[test]
    fn the_directory_does_not_matter() {
        assert_eq!(called_name(&"/usr/local/bin/etcdctl".into()), "etcdctl");
        assert_eq!(called_name(&"coracle".into()), "coracle");
    }
}
