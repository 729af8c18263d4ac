//! The command line of `coracle`.

use std::ffi::OsString;

use clap::{CommandFactory, Parser, Subcommand};
use cluster::alone::{apiserver, kubelet};
use cluster::inspect::{bundle, logs, status};
use cluster::logging::LogOptions;
use cluster::{clean, image, token};

use crate::{completion, version};

/// A whole Kubernetes cluster in one binary.
///
/// `coracle COMMAND --help` describes a command, with examples.
#[derive(Debug, Parser)]
#[command(name = "coracle", version, propagate_version = true, arg_required_else_help = true)]
pub struct Cli {
    #[command(flatten)]
    pub log: LogOptions,
    #[command(subcommand)]
    pub command: Command,
}

/// The commands that have to run in little memory. Describing all the others to clap would touch megabytes
/// of code.
#[derive(Parser)]
struct SmallCli {
    #[command(flatten)]
    log: LogOptions,
    #[command(subcommand)]
    command: SmallCommand,
}

#[derive(Subcommand)]
enum SmallCommand {
    Witness(cluster::server::witness::Arguments),
    Dns(cluster::alone::dns::Options),
}

impl Cli {
    /// Help and errors always come from the whole description.
    pub fn read(arguments: &[OsString]) -> Result<Self, clap::Error> {
        let Ok(SmallCli { log, command }) = SmallCli::try_parse_from(arguments) else {
            return Self::try_parse_from(arguments);
        };
        let command = match command {
            SmallCommand::Witness(arguments) => Command::Witness(arguments),
            SmallCommand::Dns(options) => Command::Dns(options),
        };
        Ok(Self { log, command })
    }
}

/// The whole command line for help and completion, built. clap does not parse the arguments of `store` and
/// `certs`, so their flags are added here.
pub fn description() -> clap::Command {
    let store = |store: clap::Command| {
        cluster::alone::store::command(store.mut_arg("_flags", |flags| flags.hide(true)))
    };
    let program = Cli::command().bin_name("coracle");
    let mut program = program.mut_subcommand("store", store).mut_subcommand("certs", certs);
    program.build();
    program
}

fn certs(command: clap::Command) -> clap::Command {
    let command = command.mut_arg("_words", |words| words.hide(true));
    certs_tool::overview().into_iter().fold(command, |command, subcommand| {
        let flags = subcommand.flags.iter().map(|flag| {
            let action = match flag.takes_value {
                true => clap::ArgAction::Set,
                false => clap::ArgAction::SetTrue,
            };
            clap::Arg::new(flag.name).long(flag.name).help(flag.help).action(action)
        });
        // Some have their own flag `version`, which would clash with clap's.
        let subcommand = clap::Command::new(subcommand.name)
            .about(subcommand.summary)
            .disable_version_flag(true);
        command.subcommand(subcommand.args(flags))
    })
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Start a cluster, and run it until Ctrl-C or with -d in the background
    ///
    /// Prints `ready in …` once kubectl can use it, and without -d an `export KUBECONFIG=…` line. The data
    /// directory keeps everything: the same directory brings the same cluster back.
    Up(Box<crate::up::UpArguments>),
    /// Show a cluster at a glance: addresses, parts, nodes, and why pods do not start
    ///
    /// Each problem comes with its reason and the command that tells more. The exit code is 0 if the cluster
    /// runs without a problem, and 1 if it has one or does not run.
    Status(status::StatusArguments),
    /// Print the log of a cluster, or of one of its parts
    ///
    /// Works for a cluster in the background, under systemd or in another terminal. `kubectl logs` prints the
    /// logs of pods.
    Logs(logs::LogsArguments),
    /// Write an archive for a bug report, without secrets
    ///
    /// It has the status, the checks of the host, the flags, the log, and nodes, events and workloads. The values
    /// of variables, arguments and annotations are removed. Secrets, ConfigMaps, keys, kubeconfigs and the logs of
    /// pods are left out.
    Bundle(bundle::BundleArguments),
    /// Run one of several servers: a member of the store, the control plane and a node
    ///
    /// The first founds the cluster, or goes on with the data directory of `up`. Others join with --server
    /// and --token. Three servers, or two and a witness, survive the loss of one.
    Server(Box<cluster::server::Arguments>),
    /// Run a node that joins a cluster of servers, by a URL and a token
    Agent(Box<cluster::server::agent::Arguments>),
    /// Decide which of two servers goes on alone when they lose each other
    ///
    /// It stores no objects and has no keys of the cluster. Both servers name it with --witness.
    Witness(cluster::server::witness::Arguments),
    /// Run one member of the store alone, with etcd's flags
    ///
    /// Also under the name `etcd`, by a link to this binary. `coracle store --help` lists every flag.
    #[command(disable_help_flag = true)]
    Store(StoreArguments),
    /// Read, write and back up the store, as etcdctl and etcdutl do
    ///
    /// Without `--endpoints` the running cluster of this host is used, with its certificates: the
    /// one that flags or variables name, the one beside $KUBECONFIG, that of `coracle up`, or that of
    /// kubectl's current context.
    Ctl(Box<ctl::Arguments>),
    /// Serve the Kubernetes API alone, on an external etcd
    ///
    /// Also under the name `kube-apiserver`, with that program's flags. One that is known there and cannot
    /// be honoured here is refused with the reason.
    Apiserver(Box<apiserver::Options>),
    /// Run the controllers alone
    ///
    /// Also under the name `kube-controller-manager`. Replicas elect a leader, with upstream's too.
    ControllerManager(Box<cluster::alone::component::ControllerOptions>),
    /// Run the scheduler alone
    ///
    /// Also under the name `kube-scheduler`. Replicas elect a leader, with upstream's too.
    Scheduler(Box<cluster::alone::component::SchedulerOptions>),
    /// Tell for each node why it refuses a pod, or how it scores
    Explain(cluster::explain::Arguments),
    /// Run a node that joins an existing cluster
    ///
    /// Also under the name `kubelet`. With a bootstrap token in the bootstrap kubeconfig it requests
    /// its certificates from the cluster, and renews them; a restart uses those that it has.
    Kubelet(Box<kubelet::Options>),
    /// Run the service proxy alone
    ///
    /// Also under the name `kube-proxy`, with that program's flags and configuration file. Its rules stay
    /// when it ends, until `--cleanup`.
    Proxy(cluster::alone::proxy::Options),
    /// Create, sign, inspect, revoke and serve certificates, as CFSSL does
    ///
    /// Also under the names `cfssl` and `cfssljson`, by a link to this binary. `coracle certs --help`
    /// lists the commands, `coracle certs COMMAND --help` describes one.
    #[command(disable_help_flag = true)]
    Certs(CertsArguments),
    /// Serve DNS alone, as a Corefile says
    ///
    /// Also under the name `coredns`, with that program's flags. SIGUSR1 reads the Corefile again.
    Dns(cluster::alone::dns::Options),
    /// Run the pod network between hosts alone, for pods that CNI plug-ins attach
    ///
    /// Also under the name `flanneld`. `up` and `kubelet` have it built in.
    Network(Box<cluster::alone::pod_network::Options>),
    #[command(flatten)]
    Kubeadm(cluster::kubeadm::Command),
    /// Create and use clusters with kind's commands
    ///
    /// Also under the name `kind`, for kubebuilder's scaffold, Skaffold and other tools that call it.
    Kind(Box<cluster::kind::Arguments>),
    /// Create, list and delete bootstrap tokens, with which nodes join
    Token(token::Arguments),
    /// Pull, import, list and remove the container images of a cluster
    ///
    /// All nodes on this machine share them. Works before the first start, while the cluster runs, and after.
    Image(image::Arguments),
    /// List and prune the images in the registry of `coracle up --registry`
    Registry(cluster::local_registry::Arguments),
    /// Add, list, stop, start and remove the nodes of a cluster on this machine
    ///
    /// For a cluster of `coracle up` that runs containers, with or without root. The cluster remembers its nodes,
    /// and which of them are stopped. All have the same images.
    Node(cluster::up::neighbours::command::NodeArguments),
    /// Check this host and its running cluster, and print what mends each problem
    ///
    /// Checks the kernel, namespaces, cgroups, routes, ports, disk, clock, proxy variables and firewalls, for the
    /// user who runs it. If the cluster runs, two pods in a namespace of their own try DNS, a Service and the
    /// API. The exit code is 1 if there is a problem, and 0 if there are only warnings.
    Doctor(cluster::doctor::Arguments),
    /// Remove what killed clusters have left on this host
    ///
    /// After `kill -9` the pods of a cluster go on running, and its next start adopts them. If its data
    /// directory has been deleted meanwhile, nobody does. This removes what all such clusters have left: pods,
    /// mounts, interfaces, network namespaces and cgroups, and prints one line for each. Every start of a node
    /// does the same. Clusters that run, or can be started again, are left alone.
    Clean(clean::Arguments),
    #[command(flatten)]
    Lifecycle(lifecycle::Command),
    /// Print a completion script for a shell
    ///
    /// For bash: `source <(coracle completion bash)`.
    Completion(completion::Arguments),
    /// Print the version of this binary and of the APIs that it serves
    Version(version::Arguments),
}

/// Placeholder: [`cluster::alone::store`] parses the arguments of `store`, in the syntax of etcd's flags.
#[derive(Debug, clap::Args)]
pub struct StoreArguments {
    #[arg(value_name = "FLAGS", trailing_var_arg = true, allow_hyphen_values = true)]
    _flags: Vec<std::ffi::OsString>,
}

/// Placeholder: the crate `certs-tool` parses the arguments of `certs`, in the syntax of CFSSL's flags.
#[derive(Debug, clap::Args)]
pub struct CertsArguments {
    #[arg(value_name = "COMMAND", trailing_var_arg = true, allow_hyphen_values = true)]
    _words: Vec<std::ffi::OsString>,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use crate::cli::Cli;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }
}
