//! The words in which a start tells what other machines can reach.

use std::path::Path;

use network::{forwarding, node_netns, reach};
use settings::Role;
use settings::cluster::Settings;

/// The note of `up` and of a server.
pub fn note(options: &Settings, data_dir: &Path, runs_containers: bool) -> String {
    const HINT: &str = "--bind-address 127.0.0.1 closes the API";
    let has_routes_to_pods = runs_containers && !node_netns::is_separate();
    if reach::is_closed() && has_routes_to_pods && !reach::is_guarded() {
        return "other machines reach the pods by a route, because this kernel lacks nf_tables"
            .to_owned();
    }
    if options.record.role == Role::Up {
        return options.record.exposure(data_dir);
    }
    let address = options.bind_address();
    match (address.is_loopback(), runs_containers.then(workloads)) {
        (true, None) => format!("other machines do not reach the API, which listens on {address}"),
        (true, Some(open)) => format!("other machines reach {open}, but not the API"),
        (false, None) => format!("other machines reach the cluster's ports; {HINT}"),
        (false, Some(open)) => format!("other machines reach the control plane, {open}; {HINT}"),
    }
}

/// The exposed endpoints of a node with containers, once it has its network.
pub fn workloads() -> &'static str {
    if node_netns::is_separate() || forwarding::is_restricted() {
        "node ports, host ports and load balancers"
    } else {
        "node ports, host ports, load balancers and pods"
    }
}
