//! The commands of test clusters.

use std::process::ExitCode;

use clap::Subcommand;
#[cfg(feature = "node")]
use operate::open_backup;
use run_process::logging;
use settings::logging::LogOptions;
use test_clusters::cluster::{RunArguments, TestClusterOptions};

use crate::exit;

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a command with a test cluster of its own
    ///
    /// The command gets KUBECONFIG, CORACLE_CONTROLLER_KUBECONFIG, USE_EXISTING_CLUSTER=true and CORACLE, and its
    /// exit code is returned. The cluster has simulated pods, listens on loopback, and keeps nothing.
    Run(Box<RunArguments>),
    /// Start a test cluster for a program, and print one line of JSON
    ///
    /// The line has `server`, `kubeconfig`, `controllerKubeconfig`, `version` and `pid`. The cluster ends when the
    /// pipe on its standard input closes, when its parent ends, or on a signal.
    TestCluster(Box<TestClusterOptions>),
    /// Control a test cluster: rules, nodes, report, saved states and clock
    ///
    /// Acts on the cluster of $KUBECONFIG. Only a cluster of `coracle run`, `coracle test-cluster` or envtest
    /// has these controls.
    Test(Box<test_clusters::TestArguments>),
    /// Run envtest's suites on Coracle, or print the directory for that
    ///
    /// The directory is for KUBEBUILDER_ASSETS, and for KUBE_API_TEST_DIR of fabric8's kube-api-test. It has this
    /// binary as `etcd` and `kube-apiserver`, which end with the suite, and the `kubectl` of PATH. A command gets both
    /// variables, and its `setup-envtest` downloads nothing. ENVTEST_K8S_VERSION chooses the version. CORACLE_ENVTEST
    /// adds to the API: `cleanup` the garbage collector and the namespace controller, `cluster` all controllers, the
    /// scheduler and a simulated node.
    Envtest(Box<test_clusters::envtest::EnvtestArguments>),
}

/// Starts the logging too.
pub fn run(command: &Command, log: &LogOptions) -> ExitCode {
    match command {
        Command::Run(arguments) => test_clusters::cluster::run(arguments, open_backup)
            .unwrap_or_else(|error| exit::of_result(Err(error))),
        Command::TestCluster(options) => {
            exit::of_result(test_clusters::cluster::serve(options, open_backup))
        }
        Command::Envtest(arguments) => {
            logging::start(log);
            test_clusters::envtest::run(arguments)
                .unwrap_or_else(|error| exit::of_result(Err(error)))
        }
        Command::Test(arguments) => {
            logging::start(log);
            exit::of_result(test_clusters::run(arguments))
        }
    }
}

#[cfg(not(feature = "node"))]
fn open_backup(
    _: &test_clusters::cluster::BackupChoice,
    _: &std::path::Path,
) -> anyhow::Result<test_clusters::cluster::OpenedBackup> {
    anyhow::bail!("this program is built without the feature `node`, and opens no backups")
}
