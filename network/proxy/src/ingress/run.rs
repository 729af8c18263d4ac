//! The controller: from Ingresses, Services and Secrets to routes, certificates and statuses.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use client::cache::Config as Selectors;
use client::light::Secret;
use client::{Cache, ObjectKey};
use http_server::Security;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::backend::{Backend, Backends};
use super::canary::canaries_last;
use super::certificates::{self, Certificates};
use super::classes::{CLASS, CONTROLLER, is_ours};
use super::forward::{Forwarder, handler, limits};
use super::routes::Routes;
use super::secrets::NamedSecrets;
use super::views::{Ingress, IngressClass, Target, Tls};
use crate::Notices;
use crate::http_listener::serve;
use crate::model::Locality;
use crate::notices::{Fault, Reported};
use crate::objects::{self, by_age, ensure, namespace, patch_status, publication};
use crate::policy::Gate;
use crate::sources::Sources;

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
    ingresses: Cache<Ingress>,
    classes: Cache<IngressClass>,
    secrets: Cache<Secret>,
    sources: Sources,
    wake: Arc<Notify>,
    routes: watch::Sender<Routes<Backend>>,
    certificates: watch::Sender<Certificates>,
}

/// Serves the Ingresses of its classes, and those without a class, until `stop`.
pub async fn run(
    client: kube::Client,
    notices: Notices,
    listeners: Listeners,
    gate: Gate,
    stop: CancellationToken,
) {
    // Its caches end with this call, also after a panic.
    let stop = stop.child_token();
    let _caches = stop.clone().drop_guard();
    let wake = Arc::default();
    let controller = Controller {
        ingresses: objects::watch(&client, Selectors::default(), &wake, &stop),
        classes: objects::watch(&client, Selectors::default(), &wake, &stop),
        secrets: objects::watch(&client, Selectors::fields("type=kubernetes.io/tls"), &wake, &stop),
        sources: Sources::start(&client, Selectors::default(), &wake, &stop),
        wake,
        routes: watch::Sender::default(),
        certificates: watch::Sender::default(),
    };
    stop.run_until_cancelled(controller.prepare(&client)).await;
    let tls = Security::Tls(certificates::server(controller.certificates.subscribe()));
    let https_port = listeners.https.local_addr().map_or(443, |address| address.port());
    let forwarder = Arc::new(Forwarder::new(controller.routes.subscribe(), gate, https_port));
    let [http, https] = ["http", "https"].map(|scheme| handler(forwarder.clone(), scheme));
    tokio::join!(
        stop.run_until_cancelled(controller.follow(&client, &notices, listeners.address)),
        serve(listeners.http, Security::Plain, limits(), http, stop.clone()),
        serve(listeners.https, tls, limits(), https, stop.clone()),
    );
}

impl Controller {
    async fn prepare(&self, client: &kube::Client) {
        let class = json!({
            "apiVersion": "networking.k8s.io/v1",
            "kind": "IngressClass",
            "metadata": {"name": CLASS},
            "spec": {"controller": CONTROLLER},
        });
        if let Err(error) =
            ensure(client, "/apis/networking.k8s.io/v1/ingressclasses", &class).await
        {
            tracing::warn!(%error, "cannot create the IngressClass {CLASS}");
        }
        tokio::join!(self.ingresses.synced(), self.secrets.synced(), self.sources.synced());
        self.classes.synced().await;
    }

    async fn follow(&self, client: &kube::Client, notices: &Notices, address: IpAddr) {
        let (mut reported, mut users) = (Reported::default(), NamedSecrets::default());
        loop {
            self.sources.take_changed();
            let mut ingresses = by_age(&self.ingresses);
            ingresses.retain(|ingress| is_ours(ingress, &self.classes));
            users.follow(client, &ingresses, &self.wake).await;
            reported.update(notices, self.build(&ingresses, &users));
            let mut is_done = true;
            // Each server of a cluster adds its own address, and removes those of servers that are gone.
            let servers = self
                .sources
                .endpoints(&ObjectKey::new("default", "kubernetes"), &Locality::default());
            for ingress in &ingresses {
                let published = ingress.status.published();
                let mut all = published.clone();
                all.extend((!published.contains(&address)).then_some(address));
                all.retain(|ip| {
                    *ip == address || servers.iter().any(|one| one.address.ip() == *ip)
                });
                is_done &=
                    all == published || patch_status(client, &**ingress, publication(&all)).await;
            }
            tokio::time::sleep(PASS_PAUSE).await;
            tokio::select! {
                () = self.wake.notified() => {}
                () = tokio::time::sleep(RETRY_PAUSE), if !is_done => {}
            }
        }
    }

    fn build(&self, ingresses: &[Arc<Ingress>], users: &NamedSecrets) -> Vec<Fault<Ingress>> {
        let (mut routes, mut keys, mut faults) = (Routes::default(), Certificates::new(), vec![]);
        let backends = Backends::new(&self.sources);
        for ingress in canaries_last(ingresses) {
            let namespace = namespace(&**ingress);
            let mut fault =
                |reason, message| faults.push(Fault { object: ingress.clone(), reason, message });
            let resolve = |target: &Target| {
                let backend = backends.find(namespace, target);
                backend.map_err(|message| fault("InvalidBackend", message)).unwrap_or_default()
            };
            let mut warnings = routes.insert(ingress, |name| users.find(namespace, name), resolve);
            let load = |tls: &Tls| {
                let secret = self.secrets.find(namespace, &tls.secret_name);
                let secret = secret.ok_or("is missing, or not of the type kubernetes.io/tls")?;
                certificates::read(&secret)
            };
            warnings.extend(certificates::insert(&mut keys, ingress, load));
            for (reason, message) in warnings {
                fault(reason, message);
            }
        }
        self.routes.send_replace(routes);
        self.certificates.send_replace(keys);
        faults
    }
}
