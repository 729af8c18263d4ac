//! The settings of the parts' metrics ports.

use ipnet::IpNet;

use crate::declaration::Declared;

#[derive(Clone, Debug, Default, Declared)]
pub struct MetricsOptions {
    /// Addresses that may read metrics and health of the store and the proxy without credentials, beside
    /// this host and its pods: CIDRs, separated by commas
    #[arg(long, value_name = "CIDRS", value_delimiter = ',')]
    #[setting(scope = EachNode, topic = Listeners, ignored_in_tests)]
    pub metrics_allow_from: Vec<IpNet>,
    /// Set by `--hardened`: pods are admitted by the flag only, and without it the ports are on loopback.
    #[arg(skip)]
    pub is_hardened: bool,
}
