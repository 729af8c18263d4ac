//! The way of one request through the table that a node would make of the present objects.

use std::net::Ipv4Addr;

use client::ObjectKey;
use http::request::Parts;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::asked::Asked;
use super::backend::Backend;
use super::build::{Builder, Built};
use super::config::{Config, HTTP, HTTPS, NodePort};
use super::host::wildcard;
use super::inputs::{Inputs, Objects};
use super::refusal::Refusal;
use super::table::Found;
use super::visit::Door;
use crate::gateway::explain as of_gateways;
use crate::ingress::{self, Ingress};

/// The text of a line may come from objects.
#[derive(Default, Serialize)]
pub struct Explanation {
    /// Each Ingress and Gateway that would take the request. The first is the one that gets it at a node's port.
    pub ways: Vec<Way>,
    /// The faults of the objects that name its host.
    pub faults: Vec<String>,
}

#[derive(Serialize)]
pub struct Way {
    /// From the entrance to the backends.
    pub steps: Vec<String>,
    /// False if the proxy answers with an error.
    pub works: bool,
}

impl Way {
    pub(crate) fn refused(mut steps: Vec<String>, (code, text): Refusal) -> Self {
        steps.push(format!("{}: {}", code.as_u16(), text.trim_end()));
        Self { steps, works: false }
    }
}

/// The request, as each step of the search needs it.
pub(crate) struct Inquiry<'a> {
    pub asked: &'a Asked,
    pub head: &'a Parts,
    /// The port of a listener.
    pub port: u16,
    pub built: &'a Built,
    pub objects: &'a Objects,
}

/// `request` has a whole URL. It waits until the user may list all that the controller reads.
pub async fn explain(client: &kube::Client, request: http::Request<()>) -> Explanation {
    let (scheme, usual) =
        if request.uri().scheme_str() == Some("https") { ("https", HTTPS) } else { ("http", HTTP) };
    let asked = match Asked::of(&request, scheme) {
        Ok(asked) => asked,
        Err(refusal) => {
            return Explanation { ways: vec![Way::refused(vec![], refusal)], faults: vec![] };
        }
    };
    let (head, stop) = (request.into_parts().0, CancellationToken::new());
    let (_caches, named) = (stop.clone().drop_guard(), head.uri.port_u16().unwrap_or(usual));
    let config = Config {
        has_ingresses: true,
        has_gateways: true,
        node: String::new(),
        address: Ipv4Addr::UNSPECIFIED.into(),
        bridge_address: Ipv4Addr::UNSPECIFIED,
        ports: [HTTP, HTTPS, named].map(|port| NodePort { usual: port, bound: port }).into(),
        has_pool: false,
    };
    let mut inputs = Inputs::start(client, &config, &stop);
    let mut objects = inputs.read().await;
    let unserved = inputs.unserved_ingresses();
    objects
        .ingresses
        .retain(|one| unserved.iter().all(|(other, _)| one.metadata.uid != other.metadata.uid));
    let config = Config { has_ingresses: !objects.ingresses.is_empty(), ..config };
    let built = Builder::default().build(&config, &objects);
    // A port that no listener has may stand for the usual one, as 8080 does without root.
    let is_listed = built.report.fronts.iter().any(|front| front.placement.ports.contains(&named));
    let port = if is_listed { named } else { usual };
    let inquiry = Inquiry { asked: &asked, head: &head, port, built: &built, objects: &objects };
    let mut explanation =
        Explanation { ways: of_gateways::ways(&inquiry), faults: of_gateways::faults(&inquiry) };
    if let Some((is_first, way)) = way_of_ingresses(&inquiry) {
        explanation.ways.insert(if is_first { 0 } else { explanation.ways.len() }, way);
    }
    let faults = built.faults.iter().map(|it| (&it.object, &it.message));
    let faults = faults.chain(unserved.iter().map(|(ingress, why)| (ingress, why)));
    let faults = faults.filter(|(ingress, _)| names(ingress, &asked.host.name));
    explanation
        .faults
        .extend(faults.map(|(it, why)| format!("Ingress {}: {why}", ObjectKey::of(&**it))));
    explanation
}

fn names(ingress: &Ingress, host: &str) -> bool {
    let is_for_host =
        |own: &String| own.is_empty() || own == host || Some(own) == wildcard(host).as_ref();
    ingress.spec.default_backend.is_some()
        || ingress.spec.rules.iter().any(|rule| is_for_host(&rule.host))
}

/// With the way, whether it comes before those of Gateways.
fn way_of_ingresses(Inquiry { asked, port, built, .. }: &Inquiry<'_>) -> Option<(bool, Way)> {
    let routes =
        &built.table.ingresses.as_ref().filter(|_| Door::Node(*port).is_for_ingresses())?.routes;
    let way = match ingress::serve::find(routes, asked).transpose()? {
        Ok(Found::Ingress(rule)) => ingress::explain::way(&rule, asked),
        Ok(Found::Root(url)) => {
            Way { steps: vec![format!("an Ingress's app-root redirects to {url}")], works: true }
        }
        Ok(Found::Gateway(_)) => return None,
        Err(refusal) => Way::refused(vec!["an Ingress".to_owned()], refusal),
    };
    Some((routes.claims(&asked.host.name, &asked.path), way))
}

impl Backend {
    /// A line about it, and whether it can answer.
    pub(crate) fn describe(&self) -> (String, bool) {
        match (&self.external, self.endpoints().len()) {
            (Some(_), _) => (format!("{}, outside the cluster", self.name), true),
            (None, _) if self.name.is_empty() => {
                ("503: the backend is not valid".to_owned(), false)
            }
            (None, 0) => (
                format!(
                    "503: {} has no ready endpoints; check its selector and its pods",
                    self.name
                ),
                false,
            ),
            (None, count) => (
                format!("{}, {count} endpoint{}", self.name, if count == 1 { "" } else { "s" }),
                true,
            ),
        }
    }
}
