//! The loop of a controller: watches that queue keys, and workers that reconcile them.
//!
//! Nothing here is generic, so all controllers share its code.

use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use client::cache::{AnyCache, Object};
use client::{Delta, ObjectKey, WorkQueue};
use futures::FutureExt;
use objects::Identity;
use tokio::sync::{Notify, watch};

use super::{CachedKind, Requeue, Session, work};
use crate::context::Context;
use crate::error::Result;

/// The methods of a [`Reconciler`](super::Reconciler) of any kind.
pub(super) trait AnyReconciler: Send + Sync {
    fn reconcile<'a>(
        &'a self,
        api: &'a Session,
        object: &'a dyn Object,
    ) -> BoxFuture<'a, Result<Requeue>>;

    fn forget(&self, key: &ObjectKey);
}

/// The constants and associated functions of a [`Reconciler`](super::Reconciler).
pub(super) struct Spec {
    pub kind: &'static CachedKind,
    pub identity: fn() -> Identity,
    pub source: &'static str,
    pub workers: usize,
    pub max_delay: Duration,
    pub concerns: fn(&dyn Object) -> bool,
}

/// A [`Sweeper`](super::Sweeper) of any type.
pub(super) trait AnySweeper: Send + Sync {
    fn sweep<'a>(&'a self, api: &'a Session) -> BoxFuture<'a, Result<Requeue>>;
}

/// Queues the keys that a change affects.
pub(super) type Handler = Box<dyn Fn(&Delta<dyn Object>, &Session) + Send + Sync>;

struct Watch {
    kind: &'static CachedKind,
    /// `None` if the controller only reads the cache.
    handler: Option<Handler>,
}

/// A controller that has not started yet, without its reconciler.
pub(super) struct Runner {
    context: Context,
    watches: Vec<Watch>,
    /// A value of the configuration whose change queues all objects.
    pub followed: Option<watch::Receiver<String>>,
    pub sweeps_at_start: bool,
}

impl Runner {
    pub fn new(context: &Context) -> Self {
        Self {
            context: context.clone(),
            watches: Vec::new(),
            followed: None,
            sweeps_at_start: false,
        }
    }

    pub fn watch(&mut self, kind: &'static CachedKind, handler: Option<Handler>) {
        self.watches.push(Watch { kind, handler });
    }

    pub fn run(self, spec: Spec, reconciler: Box<dyn AnyReconciler>) -> BoxFuture<'static, ()> {
        let Self { context, watches, followed, .. } = self;
        Box::pin(async move {
            let objects = context.caches.untyped(spec.kind);
            let queue = WorkQueue::on(&context.clock);
            let needed = queue_changes(&objects, queue.clone(), spec.concerns);
            needed.notified().await;
            let api =
                Arc::new(Session::new(&context, queue.clone(), (spec.identity)(), spec.source));
            start_watches(&api, watches).await;

            let reconcile = |key| reconcile_key(&spec, &*reconciler, &api, &objects, key).boxed();
            let follow = async {
                let Some(mut value) = followed else { return };
                while value.changed().await.is_ok() {
                    for object in objects.list() {
                        if (spec.concerns)(&*object) {
                            queue.add(object.key());
                        }
                    }
                }
            };
            tokio::join!(work(&context, &queue, spec.workers, &reconcile), follow);
        })
    }

    pub fn run_sweeps(
        self,
        account: &'static str,
        sweeper: Box<dyn AnySweeper>,
    ) -> BoxFuture<'static, ()> {
        let Self { context, watches, sweeps_at_start, .. } = self;
        Box::pin(async move {
            let queue = WorkQueue::on(&context.clock);
            let identity = Identity::controller(account);
            let api = Arc::new(Session::new(&context, queue.clone(), identity, account));
            start_watches(&api, watches).await;
            if sweeps_at_start {
                api.queue_sweep(Duration::ZERO);
            }
            work(&context, &queue, 1, &|_| sweeper.sweep(&api)).await;
        })
    }
}

/// Queues the objects that concern a controller, now and at each change. The result is notified of each.
fn queue_changes(
    objects: &AnyCache,
    queue: WorkQueue<ObjectKey>,
    concerns: fn(&dyn Object) -> bool,
) -> Arc<Notify> {
    let queued = Arc::new(Notify::new());
    let wake = queued.clone();
    objects.on_change(Box::new(move |delta| {
        if concerns(&**delta.object()) {
            queue.add(delta.object().key());
            wake.notify_one();
        }
    }));
    queued
}

/// Starts each watch when the one before it has its first list.
async fn start_watches(api: &Arc<Session>, watches: Vec<Watch>) {
    for Watch { kind, handler } in watches {
        let cache = api.context.caches.untyped(kind);
        if let Some(handler) = handler {
            let api = api.clone();
            cache.on_change(Box::new(move |delta| handler(delta, &api)));
        }
        cache.synced().await;
    }
}

async fn reconcile_key(
    spec: &Spec,
    reconciler: &dyn AnyReconciler,
    api: &Session,
    objects: &AnyCache,
    key: ObjectKey,
) -> Result<Requeue> {
    let Some(object) = objects.find(&key.namespace, &key.name) else {
        reconciler.forget(&key);
        return Ok(None);
    };
    if !(spec.concerns)(&*object) {
        return Ok(None);
    }
    let requeue = reconciler.reconcile(api, &*object).await?;
    Ok(requeue.map(|delay| api.context.limit_delay(delay, spec.max_delay)))
}
