//! The controller: from Ingresses, Services and Secrets to routes, certificates and statuses.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use client::cache::Config as Selectors;
use client::light::Secret;
use client::{Cache, ObjectKey};
use http_server::{Listener, Security};
use network::handover::Handover;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::backend::{Backend, Backends, Finder};
use super::budget::{Compiler, Expressions};
use super::canary::canaries_last;
use super::certificates::{self, Certificates};
use super::classes::{CLASS, CONTROLLER, is_ours};
use super::forward::{Forwarder, handler, limits};
use super::routes::{MAX_EVENTS, Routes, Warning};
use super::secrets::NamedSecrets;
use super::views::{Ingress, IngressClass, Target, Tls};
use crate::Notices;
use crate::http_listener::{Handler, serve};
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
    pub handover: Handover,
    pub origins: Option<Origins>,
}

/// Finds the pod behind a client, where another process relays the pods' connections. `None` refuses the client.
pub type Origins = Arc<
    dyn Fn(SocketAddr) -> Pin<Box<dyn Future<Output = Option<SocketAddr>> + Send>> + Send + Sync,
>;

struct Controller {
    ingresses: Cache<Ingress>,
    classes: Cache<IngressClass>,
    secrets: Cache<Secret>,
    sources: Sources,
    /// Notified of all objects but EndpointSlices.
    wake: Arc<Notify>,
    endpoints_changed: Arc<Notify>,
    routes: watch::Sender<Routes<Arc<Backend>>>,
    certificates: watch::Sender<Certificates>,
}

/// Serves the Ingresses of its classes, and those without a class, until `stop` or until it is retired and its
/// clients have finished. No connection is accepted before the routes and the policies are complete.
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
    let (wake, endpoints_changed) = (Arc::default(), Arc::default());
    let controller = Controller {
        ingresses: objects::watch(&client, Selectors::default(), &wake, &stop),
        classes: objects::watch(&client, Selectors::default(), &wake, &stop),
        secrets: objects::watch(&client, Selectors::fields("type=kubernetes.io/tls"), &wake, &stop),
        sources: Sources::start(&client, Selectors::default(), &endpoints_changed, &stop),
        wake,
        endpoints_changed,
        routes: watch::Sender::default(),
        certificates: watch::Sender::default(),
    };
    objects::waking(controller.sources.services.clone(), &controller.wake);
    let tls = Security::Tls(certificates::server(controller.certificates.subscribe()));
    let https_port = listeners.https.local_addr().map_or(443, |address| address.port());
    let mut routes = controller.routes.subscribe();
    let forwarder = Arc::new(Forwarder::new(routes.clone(), gate.clone(), https_port));
    let Listeners { http, https, address, handover, origins } = listeners;
    let retired = &handover.retired;
    let following = async {
        controller.prepare(&client).await;
        controller.follow(&client, &notices, address).await;
    };
    let listen = |socket, security, scheme| {
        let handler = with_origins(handler(forwarder.clone(), scheme), origins.clone());
        serve(Listener::Shared(socket, retired.clone()), security, limits(), handler, stop.clone())
    };
    let serving = async {
        tokio::select! {
            _ = async { tokio::join!(routes.changed(), gate.known()) } => handover.serving.cancel(),
            () = retired.cancelled() => return,
            () = stop.cancelled() => return,
        }
        tokio::join!(listen(http, Security::Plain, "http"), listen(https, tls, "https"));
    };
    tokio::join!(stop.run_until_cancelled(retired.run_until_cancelled(following)), serving);
}

fn with_origins(handler: Handler, origins: Option<Origins>) -> Handler {
    let Some(origins) = origins else { return handler };
    Arc::new(move |request, from| {
        let (handler, origin) = (handler.clone(), from.map(&*origins));
        Box::pin(async move {
            let from = match origin {
                Some(origin) => origin.await,
                None => None,
            };
            handler(request, from).await
        })
    })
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
        let mut compiler = Compiler::default();
        loop {
            self.sources.take_changed();
            let mut ingresses = by_age(&self.ingresses);
            ingresses.retain(|ingress| is_ours(ingress, &self.classes));
            let ingresses = canaries_last(&ingresses);
            users.follow(client, &ingresses, &self.wake).await;
            let Some(expressions) = compile(&mut compiler, ingresses.clone()).await else { return };
            let (backends, faults) = self.build(ingresses.iter().zip(expressions), &users);
            reported.update(notices, faults);
            let is_done = self.publish(client, &ingresses, address).await;
            let next_pass = async {
                tokio::time::sleep(PASS_PAUSE).await;
                tokio::select! {
                    () = self.wake.notified() => {}
                    () = tokio::time::sleep(RETRY_PAUSE), if !is_done => {}
                }
            };
            tokio::select! {
                () = next_pass => {}
                () = self.follow_endpoints(&backends) => {}
            }
        }
    }

    /// Never returns.
    async fn follow_endpoints(&self, backends: &Backends) {
        loop {
            self.endpoints_changed.notified().await;
            let changed = self.sources.take_changed();
            let updated = backends.update(&self.sources, &changed);
            tracing::trace!(updated, "endpoints have changed");
            if changed.contains(&api_service()) {
                self.wake.notify_one(); // The statuses list the servers.
            }
            tokio::time::sleep(PASS_PAUSE).await;
        }
    }

    /// Each server of a cluster adds its own address to the statuses, and removes those of servers that are
    /// gone. False if that has to be tried again.
    async fn publish(
        &self,
        client: &kube::Client,
        ingresses: &[Arc<Ingress>],
        address: IpAddr,
    ) -> bool {
        let servers = self.sources.endpoints(&api_service(), &Locality::default());
        let mut is_done = true;
        for ingress in ingresses {
            let published = ingress.status.published();
            let mut all = published.clone();
            all.extend((!published.contains(&address)).then_some(address));
            all.retain(|ip| *ip == address || servers.iter().any(|one| one.address.ip() == *ip));
            is_done &=
                all == published || patch_status(client, &**ingress, publication(&all)).await;
        }
        is_done
    }

    fn build<'a>(
        &self,
        ingresses: impl Iterator<Item = (&'a Arc<Ingress>, Expressions)>,
        users: &NamedSecrets,
    ) -> (Backends, Vec<Fault<Ingress>>) {
        let (mut routes, mut keys, mut faults) = (Routes::default(), Certificates::new(), vec![]);
        let (mut finder, users, mut loaded) =
            (Finder::new(&self.sources), users.current(), HashMap::new());
        for (ingress, expressions) in ingresses {
            let (namespace, mut unresolved) = (namespace(&**ingress), vec![]);
            let resolve = |target: &Target| {
                let backend = finder.find(namespace, target);
                backend.map_err(|why| unresolved.push(("InvalidBackend", why))).unwrap_or_default()
            };
            let secret = |name: &str| users.get(&ObjectKey::new(namespace, name)).cloned();
            let mut warnings = routes.insert(ingress, &expressions, secret, resolve);
            let load = |tls: &Tls| {
                let key = ObjectKey::new(namespace, &tls.secret_name);
                let secret = self.secrets.get(&key);
                let secret = secret.ok_or("is missing, or not of the type kubernetes.io/tls")?;
                loaded.entry(key).or_insert_with(|| certificates::read(&secret)).clone()
            };
            warnings.extend(certificates::insert(&mut keys, ingress, load));
            warnings.extend(unresolved);
            let fault = |(reason, message)| Fault { object: ingress.clone(), reason, message };
            faults.extend(first_of(warnings).into_iter().map(fault));
        }
        let backends = finder.finish();
        self.routes.send_replace(routes);
        self.certificates.send_replace(keys);
        (backends, faults)
    }
}

fn api_service() -> ObjectKey {
    ObjectKey::new("default", "kubernetes")
}

/// Works on another thread, because the caller's task also accepts connections. `None` if the runtime ends.
async fn compile(compiler: &mut Compiler, all: Vec<Arc<Ingress>>) -> Option<Vec<Expressions>> {
    let mut moved = std::mem::take(compiler);
    match tokio::task::spawn_blocking(move || (moved.compile(&all), moved)).await {
        Ok((expressions, moved)) => {
            *compiler = moved;
            Some(expressions)
        }
        Err(error) => std::panic::resume_unwind(error.try_into_panic().ok()?),
    }
}

/// The warnings that become events.
fn first_of(mut warnings: Vec<Warning>) -> Vec<Warning> {
    warnings.dedup();
    if warnings.len() > MAX_EVENTS {
        warnings.truncate(MAX_EVENTS);
        let message = "the Ingress has further faults; mend the others to see them";
        warnings.push(("TooManyFaults", message.to_owned()));
    }
    warnings
}
