//! The flags of isolated nodes.

#[derive(Clone, Debug, clap::Args)]
pub struct IsolationOptions {
    /// Give each node its own network, host name and files, as kind does
    ///
    /// Only the API, the Ingress, --publish and --mount lead out, and --bind-address defaults to 127.0.0.1. The
    /// cluster's first start decides this for good.
    #[arg(long)]
    pub isolated: bool,
    /// As --isolated, unless the cluster has run without it
    #[arg(long, hide = true)]
    pub isolated_if_new: bool,
    /// Number of isolated nodes that run a control plane; they are the first ones of --nodes
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=7))]
    pub control_planes: u32,
    /// Start of the names of isolated nodes, which are PREFIX-control-plane, PREFIX-worker, PREFIX-worker2 and so on
    /// [default: coracle]
    #[arg(long, value_name = "PREFIX", value_parser = crate::flags::node_name)]
    pub node_prefix: Option<String>,
}
