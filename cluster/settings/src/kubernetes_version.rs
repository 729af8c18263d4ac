//! The choice of the version of Kubernetes.

use kubernetes::Minor;
use local::exit::Usage;

use crate::declaration::Declared;

/// As kubebuilder's projects name it.
const ENVTEST_VARIABLE: &str = "ENVTEST_K8S_VERSION";

#[derive(Clone, Copy, Debug, Declared)]
pub struct KubernetesVersion {
    /// Act as this version of Kubernetes, which may be up to three older than the newest [default: the newest]
    #[arg(long, alias = "emulated-version", value_name = "1.MINOR")]
    #[setting(scope = EachNode, topic = Cluster, effect = Lasting, no_export_flag)]
    pub kubernetes_version: Option<Minor>,
}

impl KubernetesVersion {
    /// For the whole process. Without the flag, an earlier choice stays.
    pub fn emulate(self) {
        self.kubernetes_version.into_iter().for_each(Minor::emulate);
    }

    /// The flag, or else the variable that tests choose their version by.
    pub fn for_tests(self) -> Result<Option<Minor>, Usage> {
        match std::env::var(ENVTEST_VARIABLE) {
            Ok(text) if !text.is_empty() && self.kubernetes_version.is_none() => text
                .parse()
                .map(Some)
                .map_err(|fault| Usage(format!("{ENVTEST_VARIABLE}: {fault}"))),
            Ok(_) | Err(_) => Ok(self.kubernetes_version),
        }
    }
}
