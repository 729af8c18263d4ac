//! The flags of isolated nodes.

use kubelet_lite::RuntimeKind;
use local::exit::Usage;

use super::Settings;
use crate::declaration::Declared;

#[derive(Clone, Debug, Declared)]
#[setting(scope = Machine, topic = Nodes, effect = Lasting)]
pub struct IsolationOptions {
    /// Give each node its own network, host name and files, as kind does
    ///
    /// Only the API, the Ingress, --publish and --mount lead out. It cannot be changed after the cluster's first start.
    #[arg(long)]
    #[setting(common(Up))]
    pub isolated: bool,
    /// As --isolated, unless the cluster has run without it
    #[arg(long, hide = true)]
    pub isolated_if_new: bool,
    /// Number of isolated nodes that run a control plane; they are the first ones of --nodes
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=7))]
    pub control_planes: u32,
    /// Start of the names of isolated nodes, which are PREFIX-control-plane, PREFIX-worker, PREFIX-worker2 and so on
    /// [default: coracle]
    #[arg(long, value_name = "PREFIX", value_parser = local::isolated::prefix)]
    pub node_prefix: Option<String>,
}

impl Settings {
    /// True if the flags ask for isolated nodes. The data directory has the last word.
    pub fn is_isolated(&self) -> bool {
        let IsolationOptions { isolated, isolated_if_new, .. } = self.isolation;
        isolated || isolated_if_new && self.obstacle_to_isolation().is_none()
    }

    /// The flag that isolated nodes cannot have.
    fn obstacle_to_isolation(&self) -> Option<String> {
        let runtime = self.containers.kind(self.runtime);
        let is_built_in = matches!(runtime, RuntimeKind::Auto | RuntimeKind::Containers);
        let flags = [
            (format!("--runtime {runtime}"), !is_built_in),
            ("a server".to_owned(), self.host.is_server),
            ("--node-name".to_owned(), self.node_name.is_some()),
            ("--advertise-address".to_owned(), self.advertise_address.is_some()),
            ("--insecure-port".to_owned(), self.insecure.insecure_port != 0),
            ("--etcd-servers".to_owned(), self.etcd.is_external()),
            ("--no-controller-manager".to_owned(), self.parts.no_controller_manager),
        ];
        flags.into_iter().find_map(|(flag, is_given)| is_given.then_some(flag))
    }

    pub(super) fn check_isolation(&self) -> Result<(), Usage> {
        let IsolationOptions { isolated, isolated_if_new, control_planes, .. } = self.isolation;
        let is_shaped = control_planes > 1 || self.isolation.node_prefix.is_some();
        let fault = match self.obstacle_to_isolation() {
            Some(flag) if isolated => format!("isolated nodes do not go with {flag}"),
            _ if is_shaped && !isolated && !isolated_if_new => {
                "--control-planes and --node-prefix need --isolated".to_owned()
            }
            _ if control_planes > self.nodes => format!(
                "--control-planes {control_planes} needs --nodes {control_planes} or more, which counts them too"
            ),
            None if control_planes > 1 && (self.memory || self.no_etcd_listener) => {
                "several control planes do not go with --memory or --no-etcd-listener".to_owned()
            }
            _ => return Ok(()),
        };
        Err(Usage(fault))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(line: &str) -> Result<bool, String> {
        let options: Settings = crate::flags::parse(&Vec::from_iter(line.split(' ')))?;
        options.check().map_err(|usage| usage.0)?;
        Ok(options.is_isolated())
    }

    #[test]
    fn a_flag_that_rules_out_isolation_is_refused_unless_isolation_is_only_a_default() {
        assert_eq!(outcome("--isolated --nodes 3 --publish 80:80 --cni-conf-dir"), Ok(true));
        assert_eq!(outcome("--isolated-if-new --nodes 3 --control-planes 3"), Ok(true));
        assert_eq!(outcome("--isolated-if-new --node-prefix a --runtime hollow"), Ok(false));
        for (line, part) in [
            ("--isolated --runtime hollow", "--runtime hollow"),
            ("--isolated --node-name a", "--node-name"),
            ("--isolated --nodes 33", "at most 32"),
            ("--isolated --control-planes 3", "--nodes 3"),
            ("--isolated --nodes 2 --control-planes 2 --memory", "--memory"),
            ("--isolated --node-prefix A", "lower case"),
            ("--node-prefix a", "need --isolated"),
        ] {
            assert!(outcome(line).expect_err(line).contains(part), "{line}");
        }
    }
}
