//! The controller: from Ingresses, Services and Secrets to routes, certificates and statuses.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use client::cache::Config as Selectors;
use client::{Cache, ObjectKey};
use http_server::Security;
use network::Protocol;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::certificates::{self, Certificates};
use super::forward::{Backend, handler};
use super::routes::Routes;
use crate::Notices;
use crate::http_listener::serve;
use crate::model::{Endpoint, Locality, Policy, protocol};
use crate::notices::{Fault, Reported};
use crate::objects::{
    INGRESS, INGRESS_CLASS, Object, SECRET, by_age, items, parsed, publication, text,
};
use crate::policy::Gate;
use crate::sources::Sources;

const CLASS: &str = "coracle";
/// Least time between two passes, each of which reads all Ingresses.
const PASS_PAUSE: Duration = Duration::from_millis(50);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub struct Listeners {
    pub http: TcpListener,
    pub https: TcpListener,
    /// For the status of Ingresses.
    pub address: IpAddr,
}

struct Controller {
    ingresses: Cache<Object>,
    secrets: Cache<Object>,
    sources: Sources,
    wake: Arc<Notify>,
    routes: watch::Sender<Routes<Backend>>,
    certificates: watch::Sender<Certificates>,
}

/// Serves the Ingresses of the class `coracle`, and those without a class, until `stop`.
pub async fn run(
    client: kube::Client,
    notices: Notices,
    listeners: Listeners,
    gate: Gate,
    stop: CancellationToken,
) {
    let wake = Arc::default();
    let controller = Controller {
        ingresses: INGRESS.watch(&client, Selectors::default(), &wake, &stop),
        secrets: SECRET.watch(&client, Selectors::fields("type=kubernetes.io/tls"), &wake, &stop),
        sources: Sources::start(&client, Selectors::default(), &wake, &stop),
        wake,
        routes: watch::Sender::default(),
        certificates: watch::Sender::default(),
    };
    stop.run_until_cancelled(controller.prepare(&client)).await;
    let tls = Security::Tls(certificates::server(controller.certificates.subscribe()));
    let [http, https] = ["http", "https"]
        .map(|scheme| handler(scheme, controller.routes.subscribe(), gate.clone()));
    tokio::join!(
        stop.run_until_cancelled(controller.follow(&client, &notices, listeners.address)),
        serve(listeners.http, Security::Plain, http, stop.clone()),
        serve(listeners.https, tls, https, stop.clone()),
    );
}

fn is_ours(ingress: &Arc<Object>) -> bool {
    let spec = parsed(&ingress.spec);
    let annotated = || ingress.metadata.annotations.as_ref()?.get("kubernetes.io/ingress.class");
    let class = spec["ingressClassName"].as_str().or(annotated().map(String::as_str));
    class.is_none_or(|class| class == CLASS)
}

impl Controller {
    async fn prepare(&self, client: &kube::Client) {
        let class = json!({
            "apiVersion": "networking.k8s.io/v1",
            "kind": "IngressClass",
            "metadata": {"name": CLASS},
            "spec": {"controller": "coracle.local/ingress"},
        });
        if let Err(error) = INGRESS_CLASS.ensure(client, &class).await {
            tracing::warn!(%error, "cannot create the IngressClass {CLASS}");
        }
        tokio::join!(self.ingresses.synced(), self.secrets.synced(), self.sources.synced());
    }

    async fn follow(&self, client: &kube::Client, notices: &Notices, address: IpAddr) {
        let mut reported = Reported::default();
        loop {
            self.sources.take_changed();
            let ingresses: Vec<_> = by_age(&self.ingresses).into_iter().filter(is_ours).collect();
            reported.update(notices, INGRESS, self.build(&ingresses));
            let mut is_done = true;
            // Each server of a cluster adds its own address, and removes those of servers that are gone.
            let servers = self
                .sources
                .endpoints(&ObjectKey::new("default", "kubernetes"), &Locality::default());
            for ingress in &ingresses {
                let published = ingress.published();
                let mut all = published.clone();
                all.extend((!published.contains(&address)).then_some(address));
                all.retain(|ip| {
                    *ip == address || servers.iter().any(|one| one.address.ip() == *ip)
                });
                is_done &= all == published
                    || INGRESS.patch_status(client, ingress, publication(&all)).await.is_ok();
            }
            tokio::time::sleep(PASS_PAUSE).await;
            tokio::select! {
                () = self.wake.notified() => {}
                () = tokio::time::sleep(RETRY_PAUSE), if !is_done => {}
            }
        }
    }

    fn build(&self, ingresses: &[Arc<Object>]) -> Vec<Fault> {
        let (mut routes, mut keys, mut faults) = (Routes::default(), Certificates::new(), vec![]);
        for ingress in ingresses {
            let (spec, namespace) = (parsed(&ingress.spec), ingress.namespace());
            let mut fault =
                |reason, message| faults.push(Fault { object: ingress.clone(), reason, message });
            routes.add(&spec, |backend| {
                let backend = self.backend(namespace, &backend["service"]);
                backend.map_err(|message| fault("InvalidBackend", message)).unwrap_or_default()
            });
            for tls in items(&spec["tls"]) {
                if let Err(why) = self.add_certificate(&mut keys, namespace, tls) {
                    fault("InvalidCertificate", format!("Secret {} {why}", tls["secretName"]));
                }
            }
        }
        self.routes.send_replace(routes);
        self.certificates.send_replace(keys);
        faults
    }

    fn add_certificate(
        &self,
        keys: &mut Certificates,
        namespace: &str,
        tls: &Value,
    ) -> Result<(), &'static str> {
        let secret = self.secrets.find(namespace, text(&tls["secretName"]));
        let secret = secret.ok_or("is missing, or not of the type kubernetes.io/tls")?;
        let (key, hosts) = (certificates::read(&secret)?, items(&tls["hosts"]));
        for host in hosts.iter().map(text).chain(hosts.is_empty().then_some("")) {
            keys.entry(host.to_owned()).or_insert_with(|| key.clone());
        }
        Ok(())
    }

    fn backend(&self, namespace: &str, reference: &Value) -> Result<Backend, String> {
        let name = reference["name"].as_str().ok_or("only Services are supported as backends")?;
        let (key, wanted) = (ObjectKey::new(namespace, name), &reference["port"]);
        let service = self.sources.services.get(&key);
        let spec = parsed(&service.ok_or_else(|| format!("Service {name} does not exist"))?.spec);
        if spec["type"] == "ExternalName" {
            return Err(format!("Service {name} is an ExternalName, which is not supported"));
        }
        let mut ports = items(&spec["ports"]).iter().filter(|port| protocol(port) == Protocol::Tcp);
        let port = ports.find(|port| match text(&wanted["name"]) {
            "" => port["port"] == wanted["number"],
            name => port["name"] == name,
        });
        let port = port.ok_or_else(|| format!("Service {name} has no TCP port {wanted}"))?;
        let all = self.sources.endpoints(&key, &Locality::default());
        let of_port: Vec<_> =
            all.iter().filter(|one| one.port_name == text(&port["name"])).collect();
        Ok(Backend { endpoints: Endpoint::choose(&of_port, Policy::Cluster), ..Backend::default() })
    }
}
