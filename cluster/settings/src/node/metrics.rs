//! The settings of the parts' metrics ports.

use ipnet::IpNet;

#[derive(Clone, Debug, Default, clap::Args)]
pub struct MetricsOptions {
    /// Addresses that may read metrics and health of the store and the proxy without credentials, beside
    /// this host and its pods: CIDRs, separated by commas
    #[arg(long, value_name = "CIDRS", value_delimiter = ',')]
    pub metrics_allow_from: Vec<IpNet>,
    /// Set by `--hardened`: pods are admitted by the flag only, and without it the ports are on loopback.
    #[arg(skip)]
    pub is_hardened: bool,
}
