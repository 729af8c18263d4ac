//! The settings of Services, load balancers, Ingresses and Gateways.

use std::net::IpAddr;
use std::num::NonZeroU16;

use base::order::Order;
use local::exit::Usage;
use proxy::edge::{HTTP, HTTPS};
use proxy::load_balancer;

use super::Settings;
use crate::declaration::Declared;
use crate::kinds::Input;
use crate::{Key, Values, key};

/// With the sockets of Gateways, so many ports fit into the message to a data plane.
const MAX_FURTHER_PORTS: usize = 32;

#[derive(Clone, Debug, Declared)]
#[command(group = clap::ArgGroup::new("edge").multiple(true))]
#[setting(topic = Network)]
pub struct ServiceOptions {
    /// Leave Services to another proxy, such as an upstream kube-proxy
    #[arg(long)]
    #[setting(scope = EachNode, ignored_in_tests, no_export_flag)]
    pub no_proxy: bool,
    #[command(flatten)]
    pub proxy: crate::node::proxy_arguments::ProxyArguments,
    /// Free addresses of this host's network for LoadBalancer Services: CIDRs or FIRST-LAST, IPv4 or IPv6,
    /// separated by commas
    #[arg(long, value_name = "RANGES")]
    #[setting(scope = EachNode, file = One("addons.loadBalancerPool"), ignored_in_tests)]
    #[setting(address = Announced, for_other_hosts)]
    pub load_balancer_pool: Option<load_balancer::Pool>,
    /// Serve LoadBalancer Services at the nodes' own addresses, as k3s does
    #[arg(long, conflicts_with = "load_balancer_pool")]
    #[setting(scope = EachNode, ignored_in_tests)]
    #[setting(address = Port)]
    pub load_balancer_on_nodes: bool,
    /// With --load-balancer-on-nodes, serve Services at all other addresses of the hosts too, also at public ones
    #[arg(long)]
    #[setting(scope = EachNode, ignored_in_tests)]
    #[setting(address = Port, for_other_hosts)]
    pub load_balancer_on_all_addresses: bool,
    /// Serve Ingress objects
    #[arg(long, group = "edge")]
    #[setting(scope = FirstNode, common(Up, Server))]
    #[setting(file = One("addons.ingress"), ignored_in_tests)]
    pub ingress: bool,
    /// Serve Gateway API, and install its CRDs unless the cluster has them
    #[arg(long, group = "edge")]
    #[setting(scope = FirstNode, common(Up, Server))]
    #[setting(file = One("addons.gateway"), ignored_in_tests)]
    pub gateway: bool,
    /// Also serve the Gateways of this class, such as eg or istio, while it has no controller; may be repeated
    #[arg(long, value_name = "NAME", requires = "gateway", value_parser = class_name)]
    #[setting(scope = FirstNode, file = Each("addons.gatewayClasses"), ignored_in_tests)]
    pub gateway_class: Vec<String>,
    /// Manifest with the CRDs of Gateway API [default: those of its release 1.6.3, which are downloaded]
    #[arg(long, value_name = "FILE", requires = "gateway")]
    #[setting(scope = Machine, file = One("addons.gatewayDefinitions"), ignored_in_tests)]
    pub gateway_definitions: Option<Input>,
    /// Further port of this host for the listeners of Gateways, beside 80 and 443; may be repeated
    #[arg(long, value_name = "P", requires = "gateway")]
    #[setting(scope = Machine, file = Each("addons.gatewayPorts"), ignored_in_tests)]
    #[setting(address = Port)]
    pub gateway_port: Vec<NonZeroU16>,
    /// Port of Ingresses and Gateways for HTTP [default: 80; if `up` cannot bind it, 8080 or a free one]
    #[arg(long, value_name = "P", requires = "edge")]
    #[setting(scope = Machine, file = One("addons.ingressHTTPPort"), ignored_in_tests)]
    #[setting(address = Port)]
    pub ingress_http_port: Option<NonZeroU16>,
    /// Port of Ingresses and Gateways for HTTPS [default: 443; if `up` cannot bind it, 8443 or a free one]
    #[arg(long, value_name = "P", requires = "edge")]
    #[setting(scope = Machine, file = One("addons.ingressHTTPSPort"), ignored_in_tests)]
    #[setting(address = Port)]
    pub ingress_https_port: Option<NonZeroU16>,
    /// In a cluster of kind, do not serve Ingresses while no controller is installed
    #[arg(long)]
    #[setting(scope = Machine, ignored_in_tests)]
    pub no_standby_ingress: bool,
    /// Leave Ingresses to any other controller; the machine gives this to an isolated node
    #[arg(long, hide = true)]
    #[setting(scope = Machine, ignored_in_tests)]
    pub ingress_standby: bool,
    /// Address for the status of Ingresses in place of the node's; the machine gives this to an isolated node
    #[arg(long, hide = true, value_name = "IP")]
    #[setting(scope = Machine, ignored_in_tests)]
    pub ingress_status_address: Vec<IpAddr>,
    #[command(flatten)]
    pub acme: super::acme::AcmeOptions,
    #[command(flatten)]
    pub intake: super::intake::IntakeOptions,
}

fn class_name(text: &str) -> Result<String, &'static str> {
    if objects::validation::names::dns1123_subdomain(text).is_empty() {
        Ok(text.to_owned())
    } else {
        Err("use the gatewayClassName of a Gateway, and repeat the flag for each class")
    }
}

impl ServiceOptions {
    /// True if the node runs the proxy of Ingresses and Gateways.
    pub fn has_edge(&self) -> bool {
        self.ingress || self.gateway
    }

    /// The ports of `--gateway-port` that need a listener beside those for HTTP and HTTPS.
    pub fn further_ports(&self) -> Result<Vec<NonZeroU16>, Usage> {
        let given = [self.ingress_http_port, self.ingress_https_port];
        let mut further = self.gateway_port.clone();
        further.order();
        further.dedup();
        further
            .retain(|port| ![HTTP, HTTPS].contains(&port.get()) && !given.contains(&Some(*port)));
        if further.len() > MAX_FURTHER_PORTS {
            return Err(Usage(format!("--gateway-port takes {MAX_FURTHER_PORTS} ports at most")));
        }
        Ok(further)
    }
}

impl Settings {
    /// The flags that were given and that only the built-in proxy carries out. They are those that require `--ingress`
    /// or its group, so a new one is among them by its declaration.
    pub fn flags_of_proxy(&self) -> Vec<String> {
        flags_of_proxy(&self.record.values)
    }

    /// Apart from [`Self::check`], because a start first takes the range of cluster IPs from its data directory.
    pub fn check_services(&self) -> Result<(), Usage> {
        let services = &self.services;
        services.acme.load()?;
        services.intake.check()?;
        let pool = services.load_balancer_pool.as_ref();
        let ranges = self.service_ranges.get();
        let fault = if self.is_simulated() && (services.ingress || pool.is_some()) {
            "--ingress and --load-balancer-pool need --runtime containers"
        } else if self.is_simulated() && services.gateway {
            "--gateway needs --runtime containers"
        } else if self.is_simulated() && services.load_balancer_on_nodes {
            "--load-balancer-on-nodes needs root and real containers"
        } else if pool.is_some_and(|pool| ranges.iter().any(|range| pool.overlaps(range))) {
            "--load-balancer-pool overlaps the range of cluster IPs: choose another"
        } else {
            return Ok(());
        };
        Err(Usage(fault.to_owned()))
    }
}

fn flags_of_proxy(values: &Values) -> Vec<String> {
    let Some(ingress) = key!("ingress").declaration() else { return Vec::new() };
    let needs_proxy = |key: &Key| {
        key.declaration()
            .is_some_and(|setting| setting.requirements().any(|id| ingress.satisfies(id)))
    };
    values.names().filter(needs_proxy).map(|key| format!("--{key}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_of_the_proxy_follow_from_their_declarations() {
        let mut values = Values::default();
        crate::keys!["ingress", "gateway", "no-proxy", "ingress-buffer-uploads", "acme"]
            .into_iter()
            .for_each(|key| values.switch_on(key));
        assert_eq!(flags_of_proxy(&values), ["--acme", "--ingress-buffer-uploads"]);
    }
}
