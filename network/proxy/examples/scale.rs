//! Measures the time to program many Services, and one more beside them. Needs root; works in a network
//! namespace of its own.
//!
//!     cargo run --release -p proxy --example scale -- [MODE [SERVICES [ENDPOINTS]]]

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Instant;

use nix::sched::{CloneFlags, unshare};
use proxy::model::{Exposure, Frontend, Policy, Route, ServicePort};
use proxy::{Dataplane, Settings};

const SAMPLES: u32 = 21;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let argument = |at, default: &str| std::env::args().nth(at).unwrap_or(default.to_owned());
    let mut settings = Settings::default();
    settings.config.mode = argument(1, "nftables").parse()?;
    let (services, endpoints) = (argument(2, "10000").parse()?, argument(3, "3").parse()?);
    unshare(CloneFlags::CLONE_NEWNET)?;
    let mut dataplane = Dataplane::default();
    dataplane.configure(settings);
    let mut add = |numbers: std::ops::Range<u32>| {
        let routes = numbers.map(|number| service(number, endpoints)).collect();
        let started = Instant::now();
        dataplane.apply(routes).map(|mode| (started.elapsed(), mode))
    };
    let (all, mode) = add(0..services)?;
    let further = (services..services + SAMPLES).map(|number| add(number..number + 1));
    let mut further = further.collect::<Result<Vec<_>, _>>()?;
    further.sort();
    let median = further[further.len() / 2].0;
    println!("{mode}: {services} Services in {all:.2?}, one more in {median:.2?} (median)");
    dataplane.take_warnings().iter().for_each(|warning| eprintln!("{warning}"));
    Ok(())
}

fn service(number: u32, endpoints: u32) -> (Frontend, Option<Route>) {
    let address = |second, at| Ipv4Addr::from_bits(Ipv4Addr::new(10, second, 0, 1).to_bits() + at);
    let endpoint = |at| SocketAddr::from((address(128, number * endpoints + at), 8080));
    let cluster = (0..endpoints).map(endpoint).collect();
    let port = ServicePort { name: format!("scale/s{number}"), cluster, ..Default::default() };
    let route = Route { exposure: Exposure::ClusterIp, policy: Policy::Cluster, port: port.into() };
    (Frontend::new(address(96, number).into(), 80, network::Protocol::Tcp), Some(route))
}
