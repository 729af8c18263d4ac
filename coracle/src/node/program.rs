//! The programs of a node that this binary stands for, and the helper processes that a node starts.

use std::ffi::OsString;
use std::process::ExitCode;

use run::{clean, kubelet};
use run_process::logging;

use super::{go_flags, kind, kubeadm, operations};
use crate::exit;

/// Hidden command that runs the shim process of one pod.
const SHIM: &str = "shim";

/// `None` if this process is no helper. A shim forks, so no thread may exist yet.
pub fn run_helper(arguments: &[OsString]) -> Option<ExitCode> {
    let rest = arguments.iter().skip(2).cloned();
    match arguments.get(1).and_then(|first| first.to_str()) {
        Some(SHIM) => {
            let code = container_runtime::containers::shim_main(rest);
            Some(u8::try_from(code).map_or(ExitCode::FAILURE, ExitCode::from))
        }
        Some(run_data_plane::COMMAND) => Some(run_data_plane::run(rest)),
        Some(run_isolated::INIT_COMMAND) => Some(run_isolated::run_init()),
        Some(clean::REAPER) => Some(clean::run_reaper(rest)),
        Some(operate::cluster::ERASER) => Some(clean::eraser::run(rest)),
        Some(_) | None => network::cni::is_plugin_call().then(network::cni::plugin_main),
    }
}

/// `None` if the command line goes on to `coracle`.
pub fn run_by_name(name: &str, arguments: &[OsString]) -> Option<ExitCode> {
    match name {
        "ezctl" => Some(operations::run_ezctl(arguments.to_vec())),
        "k3s" => Some(exit::of_result(run_k3s(arguments))),
        // Installers of k3s link these names to its binary.
        "kubectl" => Some(exit::of_result(compat::k3s::run_kubectl(&arguments[1..]))),
        "crictl" | "ctr" => {
            let command = ["k3s", name].map(OsString::from);
            Some(exit::of_result(run_k3s(&[&command[..], &arguments[1..]].concat())))
        }
        "kubeadm" => kubeadm::run_by_name(arguments),
        "kubelet" => Some(run_kubelet(arguments.to_vec())),
        "kube-proxy" => {
            let command = ["coracle", "proxy"].map(OsString::from);
            Some(crate::program::run(command.iter().chain(&arguments[1..]).cloned().collect()))
        }
        _ => kind::is_name(name).then(|| kind::run_by_name(arguments)),
    }
}

/// Turns the flags of Go, the kubelet and k3s into those that clap knows.
pub fn translate(name: &str, arguments: Vec<OsString>) -> anyhow::Result<Vec<OsString>> {
    let arguments = go_flags::translate(name, arguments);
    match arguments.get(1).and_then(|command| command.to_str()) {
        Some("kubelet") => Ok(settings::kubelet::upstream::translate(arguments)?),
        Some(command @ ("agent" | "server")) => {
            let role =
                if command == "agent" { settings::Role::Agent } else { settings::Role::Server };
            let words = as_text(arguments)?;
            let (kept, warning) = settings::host_words::respell(role, &words[2..])?;
            warning.iter().for_each(|warning| eprintln!("warning: {warning}"));
            Ok(words.into_iter().take(2).chain(kept).map(OsString::from).collect())
        }
        Some(_) | None => Ok(arguments),
    }
}

fn as_text(arguments: Vec<OsString>) -> Result<Vec<String>, exit::Usage> {
    let words = arguments.into_iter().map(OsString::into_string).collect::<Result<Vec<_>, _>>();
    words.map_err(|word| exit::Usage(format!("{} is not UTF-8; rename it", word.display())))
}

fn run_k3s(arguments: &[OsString]) -> anyhow::Result<()> {
    compat::k3s::run(&as_text(arguments[1..].to_vec())?)
}

fn run_kubelet(arguments: Vec<OsString>) -> ExitCode {
    let arguments = match settings::kubelet::upstream::translate(arguments) {
        Ok(arguments) => arguments,
        Err(refusal) => return exit::of_result(Err(refusal.into())),
    };
    match settings::switches::parse::<settings::kubelet::options::Cli>(&arguments) {
        Ok(cli) => {
            logging::start(&cli.log);
            run_process::host::shell::reset();
            exit::of_result(kubelet::run(&cli.options))
        }
        Err(error) => exit::of_usage(&error),
    }
}
