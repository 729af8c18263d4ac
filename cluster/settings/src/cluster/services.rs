//! The settings of Services, load balancers and Ingresses.

use std::num::NonZeroU16;

use proxy::load_balancer;

#[derive(Clone, Debug, clap::Args)]
pub struct ServiceOptions {
    /// Leave Services to another proxy, such as an upstream kube-proxy
    #[arg(long)]
    pub no_proxy: bool,
    #[command(flatten)]
    pub proxy: crate::node::proxy_arguments::ProxyArguments,
    /// Free addresses of this host's network for LoadBalancer Services: CIDRs or FIRST-LAST, IPv4 or IPv6,
    /// separated by commas
    #[arg(long, value_name = "RANGES")]
    pub load_balancer_pool: Option<load_balancer::Pool>,
    /// Serve LoadBalancer Services at the nodes' own addresses, as k3s does
    #[arg(long, conflicts_with = "load_balancer_pool")]
    pub load_balancer_on_nodes: bool,
    /// Serve Ingress objects
    #[arg(long)]
    pub ingress: bool,
    /// Port of Ingresses for HTTP [default: 80; if `up` cannot bind it, 8080 or a free one]
    #[arg(long, value_name = "P", requires = "ingress")]
    pub ingress_http_port: Option<NonZeroU16>,
    /// Port of Ingresses for HTTPS [default: 443; if `up` cannot bind it, 8443 or a free one]
    #[arg(long, value_name = "P", requires = "ingress")]
    pub ingress_https_port: Option<NonZeroU16>,
}
