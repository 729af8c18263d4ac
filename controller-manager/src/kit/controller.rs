//! The loop of a controller: watches that queue keys, and workers that reconcile them.

use std::sync::Arc;
use std::time::Duration;

use client::{Delta, ObjectKey, WorkQueue};
use futures::FutureExt;
use futures::future::BoxFuture;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::Resource;
use kube::core::Selector;
use tokio::sync::Notify;

use super::session::MAX_DELAY;
use super::{Cached, Session};
use crate::context::{Context, reconcile_all};
use crate::error::{Error, Result, is_not_found};
use crate::owner::{controller_of, matches};

pub type Queue = WorkQueue<ObjectKey>;

/// Time after which an object is due again even if nothing changes.
pub type Requeue = Option<Duration>;

pub fn earliest(one: Requeue, other: Requeue) -> Requeue {
    one.into_iter().chain(other).min()
}

pub trait Reconciler: Send + Sync + 'static {
    type Object: Cached;

    /// Service account in kube-system, by upstream's name.
    const ACCOUNT: &'static str;
    /// Source of the Events.
    const SOURCE: &'static str = Self::ACCOUNT;
    /// Objects reconciled at a time.
    const WORKERS: usize = 5;

    /// False for objects that are none of this controller's business.
    fn concerns(_object: &Self::Object) -> bool {
        true
    }

    fn reconcile(
        &self,
        api: &Session,
        object: &Self::Object,
    ) -> impl Future<Output = Result<Requeue>> + Send;

    /// Drops what is remembered about a deleted object.
    fn forget(&self, _key: &ObjectKey) {}
}

/// An object that adopts the orphans that its selector matches.
pub trait Owner: Cached {
    fn label_selector(&self) -> &LabelSelector;

    fn selector(&self) -> Result<Selector> {
        Selector::try_from(self.label_selector().clone()).map_err(|error| Error::Selector {
            object: format!("{} {}", Self::kind(&()), self.name()),
            reason: error.to_string(),
        })
    }
}

pub struct Controller<R> {
    context: Context,
    reconciler: R,
    queue: Queue,
    /// Each starts a further watch and waits for its first list.
    watches: Vec<BoxFuture<'static, ()>>,
}

impl<R: Reconciler> Controller<R> {
    pub fn new(context: &Context, reconciler: R) -> Self {
        Self { context: context.clone(), reconciler, queue: Queue::default(), watches: Vec::new() }
    }

    /// Lets `handler` queue the objects that a change of another kind affects.
    pub fn watches<K: Cached>(
        mut self,
        handler: impl Fn(&Delta<K>, &Queue) + Send + Sync + 'static,
    ) -> Self {
        let (caches, queue) = (self.context.caches.lazy.clone(), self.queue.clone());
        self.watches.push(Box::pin(async move {
            let cache = caches.of::<K>();
            cache.on_change(move |delta| handler(delta, &queue));
            cache.synced().await;
        }));
        self
    }

    /// Waits for the cache of a kind that is only read.
    pub fn reads<K: Cached>(self) -> Self {
        self.watches::<K>(|_, _| {})
    }

    /// Reconciles an object when one that it controls changes.
    pub fn owns<K: Cached>(self) -> Self {
        self.watches::<K>(|delta, queue| {
            let old = if let Delta::Updated { old, .. } = delta { Some(old) } else { None };
            for object in old.into_iter().chain([delta.object()]) {
                if let Some(owner) = controller_of(object.meta())
                    && owner.kind == R::Object::kind(&())
                {
                    queue.add(ObjectKey::new(object.namespace(), &owner.name));
                }
            }
        })
    }

    /// As `owns`, and also when an orphan matches its selector.
    pub fn adopts<K: Cached>(self) -> Self
    where
        R::Object: Owner,
    {
        let owners = self.context.caches.lazy.of::<R::Object>();
        self.owns::<K>().watches::<K>(move |delta, queue| {
            let meta = delta.object().meta();
            let is_unchanged = matches!(delta, Delta::Updated { old, .. }
                if old.meta().labels == meta.labels && controller_of(old.meta()).is_none());
            if is_unchanged || controller_of(meta).is_some() {
                return;
            }
            for owner in owners.list_namespace(delta.object().namespace()) {
                if owner.selector().is_ok_and(|selector| matches(&selector, meta.labels.as_ref())) {
                    queue.add(ObjectKey::of(&*owner));
                }
            }
        })
    }

    /// Runs until cancelled.
    pub async fn run(self) {
        let Self { context, reconciler, queue, watches } = self;
        let objects = context.caches.lazy.of::<R::Object>();
        let needed = Arc::new(Notify::new());
        let (changed, wake) = (queue.clone(), needed.clone());
        objects.on_change(move |delta| {
            if R::concerns(delta.object()) {
                changed.add(ObjectKey::of(&**delta.object()));
                wake.notify_one();
            }
        });
        needed.notified().await;
        for watch in watches {
            watch.await;
        }
        let api = Session::new(&context, &queue, R::ACCOUNT, R::SOURCE);
        let shared = Arc::new((reconciler, api, objects));
        let reconcile = move |key: ObjectKey| {
            let shared = shared.clone();
            async move {
                let (reconciler, api, objects) = &*shared;
                let Some(object) = objects.get(&key) else {
                    reconciler.forget(&key);
                    return Ok(None);
                };
                if R::concerns(&object) {
                    reconciler.reconcile(api, &object).await
                } else {
                    Ok(None)
                }
            }
            .boxed()
        };
        work(context, queue, R::WORKERS, Box::new(reconcile)).await;
    }
}

type Reconcile = Box<dyn Fn(ObjectKey) -> BoxFuture<'static, Result<Requeue>> + Send + Sync>;

/// Not generic, so that all controllers share its code.
fn work(
    context: Context,
    queue: Queue,
    workers: usize,
    reconcile: Reconcile,
) -> BoxFuture<'static, ()> {
    Box::pin(reconcile_all(queue.clone(), workers, context.cancel, move |key: ObjectKey| {
        let queue = queue.clone();
        reconcile(key.clone()).map(move |result| {
            match result {
                Ok(Some(delay)) => queue.add_after(key, delay.min(MAX_DELAY)),
                Ok(None) => {}
                Err(error) if error.request().is_some_and(is_not_found) => {
                    queue.add_after(key, DELETED_PAUSE)
                }
                Err(error) => return Err(error),
            }
            Ok(())
        })
    }))
}

/// Delay after a write found its object deleted, which is no failure worth a warning.
const DELETED_PAUSE: Duration = Duration::from_secs(1);
