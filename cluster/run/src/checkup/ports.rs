//! The default ports of a cluster.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpListener};

use local::data_dir::Running;

use super::finding::Finding;

const CHECK: &str = "ports";
const PORTS: [u16; 4] = [6443, 2379, 2380, 10250];

pub fn check(running: Option<&Running>) -> Finding {
    if let Some(Running { apiserver, .. }) = running {
        return Finding::ok(CHECK, format!("the cluster has its ports; the API is at {apiserver}"));
    }
    let is_taken = |port: &u16| {
        let bound = TcpListener::bind((Ipv4Addr::UNSPECIFIED, *port));
        bound.is_err_and(|error| error.kind() == ErrorKind::AddrInUse)
    };
    let list = |ports: &[u16]| Vec::from_iter(ports.iter().map(u16::to_string)).join(", ");
    match Vec::from_iter(PORTS.into_iter().filter(is_taken)).as_slice() {
        [] => Finding::ok(CHECK, format!("{} are free", list(&PORTS))),
        taken => Finding::warning(
            CHECK,
            format!("in use: {}; `coracle up` takes free ones in their place", list(taken)),
            format!("sudo ss -ltnp 'sport = :{}'  # shows the program", taken[0]),
        ),
    }
}
