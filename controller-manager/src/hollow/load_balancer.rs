//! Addresses for LoadBalancer Services, at which nothing answers.
//!
//! An address follows from the cluster IP, so it is unique without an allocator.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::kind;

/// The ranges for benchmarks and for documentation, which no network routes, and their host bits.
const V4: (Ipv4Addr, u32) = (Ipv4Addr::new(198, 18, 0, 0), (1 << 17) - 1);
const V6: (Ipv6Addr, u128) = (Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 0), (1 << 64) - 1);

#[view("core.v1.Service")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Balanced {
    #[serde(deserialize_with = "light_metadata")]
    metadata: ObjectMeta,
    spec: Spec,
    status: Status,
}
kind!(Balanced in namespace: "", "v1", "Service", "services";
    where "", Some("spec.type=LoadBalancer"));

#[view("core.v1.ServiceSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Spec {
    cluster_ip: String,
    load_balancer_class: Option<String>,
    load_balancer_ip: String,
}

#[view("core.v1.ServiceStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Status {
    load_balancer: LoadBalancer,
}

#[view("core.v1.LoadBalancerStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
struct LoadBalancer {
    ingress: Vec<Value>,
}

pub async fn run(context: &Context) {
    Controller::new(context, Addresses).run().await;
}

struct Addresses;

impl Reconciler for Addresses {
    type Object = Balanced;
    const ACCOUNT: &'static str = "service-controller";

    fn concerns(service: &Balanced) -> bool {
        service.spec.load_balancer_class.is_none()
            && service.status.load_balancer.ingress.is_empty()
    }

    async fn reconcile(&self, api: &Session, service: &Balanced) -> Result<Requeue> {
        let Some(address) = address(&service.spec) else { return Ok(None) };
        let status = json!({"loadBalancer": {"ingress": [{"ip": address.to_string()}]}});
        // Of this version alone, so that a status which a test has written meanwhile stays.
        api.update(service, json!({"status": status})).await?;
        let message = format!("The load balancer is simulated: nothing answers at {address}");
        api.normal(service, "Simulated", &message);
        Ok(None)
    }
}

fn address(spec: &Spec) -> Option<IpAddr> {
    if let Ok(requested) = spec.load_balancer_ip.parse::<IpAddr>() {
        return Some(requested);
    }
    Some(match spec.cluster_ip.parse::<IpAddr>().ok()? {
        IpAddr::V4(own) => Ipv4Addr::from_bits(V4.0.to_bits() | (own.to_bits() & V4.1)).into(),
        IpAddr::V6(own) => Ipv6Addr::from_bits(V6.0.to_bits() | (own.to_bits() & V6.1)).into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_the_requested_one_or_follows_the_cluster_ip() {
        for (cluster_ip, requested, expected) in [
            ("10.97.3.4", "", "198.19.3.4"),
            ("fd00::1:2", "", "2001:db8::1:2"),
            ("10.96.0.9", "192.0.2.7", "192.0.2.7"),
        ] {
            let (cluster_ip, load_balancer_ip) = (cluster_ip.to_owned(), requested.to_owned());
            let spec = Spec { cluster_ip, load_balancer_ip, load_balancer_class: None };
            assert_eq!(address(&spec), expected.parse().ok());
        }
    }
}
