//! The loop of a controller: watches that queue keys, and workers that reconcile them.

use std::sync::Arc;
use std::time::Duration;

use client::{Delta, ObjectKey, WorkQueue};
use futures::FutureExt;
use futures::future::BoxFuture;
use kube::Resource;
use objects::Identity;
use tokio::sync::{Notify, watch};

use super::owner::{by_selector, controller_of, matches};
use super::session::MAX_DELAY;
use super::{Cached, Owner, Requeue, Session, work};
use crate::context::Context;
use crate::error::Result;

/// A controller of the objects of one kind.
pub trait Reconciler: Send + Sync + 'static {
    type Object: Cached;

    /// Service account in kube-system, by upstream's name.
    const ACCOUNT: &'static str;
    /// Source of the Events.
    const SOURCE: &'static str = Self::ACCOUNT;
    /// Objects reconciled at a time.
    const WORKERS: usize = 5;
    /// Limit of the delay that `reconcile` returns. A controller whose deadlines may be missed after a
    /// jump of the clock raises it, and lets an idle cluster sleep.
    const MAX_DELAY: Duration = MAX_DELAY;

    fn identity() -> Identity {
        Identity::controller(Self::ACCOUNT)
    }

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

/// A controller that decides about the whole cluster at once, whenever a handler has called
/// [`Session::queue_sweep`].
pub trait Sweeper: Send + Sync + 'static {
    /// Service account in kube-system, and source of the Events.
    const ACCOUNT: &'static str;

    fn sweep(&self, api: &Session) -> impl Future<Output = Result<Requeue>> + Send;
}

/// The object after a change and, if it was updated, before it.
pub fn versions<K>(delta: &Delta<K>) -> impl Iterator<Item = &K> {
    let old = if let Delta::Updated { old, .. } = delta { Some(&**old) } else { None };
    old.into_iter().chain([&**delta.object()])
}

/// Starts a further watch and waits for its first list.
type Watch = Box<dyn FnOnce(Arc<Session>) -> BoxFuture<'static, ()> + Send>;

pub struct Controller<R> {
    context: Context,
    reconciler: R,
    watches: Vec<Watch>,
    followed: Option<watch::Receiver<String>>,
}

impl<R> Controller<R> {
    pub fn new(context: &Context, reconciler: R) -> Self {
        Self { context: context.clone(), reconciler, watches: Vec::new(), followed: None }
    }

    /// Lets `handler` queue the objects that a change of another kind affects. Watches start in this
    /// order, each when the one before has its first list.
    pub fn watches<K: Cached>(
        mut self,
        handler: impl Fn(&Delta<K>, &Session) + Send + Sync + 'static,
    ) -> Self {
        self.watches.push(Box::new(|api| {
            let cache = api.cache::<K>();
            cache.on_change(move |delta| handler(delta, &api));
            async move { cache.synced().await }.boxed()
        }));
        self
    }

    /// Waits for the cache of a kind that is only read.
    pub fn reads<K: Cached>(self) -> Self {
        self.watches::<K>(|_, _| {})
    }
}

impl<R: Reconciler> Controller<R> {
    /// Reconciles an object when one that it controls changes.
    pub fn owns<K: Cached>(self) -> Self {
        self.watches::<K>(|delta, api| {
            for object in versions(delta) {
                if let Some(owner) = controller_of(object.meta())
                    && owner.kind == R::Object::kind(&())
                {
                    api.queue(object.namespace(), &owner.name);
                }
            }
        })
    }

    /// As `owns`, and also when an orphan matches its selector.
    pub fn adopts<K: Cached>(self) -> Self
    where
        R::Object: Owner,
    {
        self.owns::<K>().watches::<K>(|delta, api| {
            let meta = delta.object().meta();
            let is_unchanged = matches!(delta, Delta::Updated { old, .. }
                if old.meta().labels == meta.labels && controller_of(old.meta()).is_none());
            if !is_unchanged && controller_of(meta).is_none() {
                let (index, orphan) = (by_selector::<R::Object>, &**delta.object());
                api.queue_selecting(index, orphan, |owner: &R::Object| {
                    owner.selector().is_ok_and(|selector| matches(&selector, meta.labels.as_ref()))
                });
            }
        })
    }

    /// Reconciles all objects when a value of the configuration changes.
    pub fn follows(self, value: Option<watch::Receiver<String>>) -> Self {
        Self { followed: value, ..self }
    }

    /// Runs until cancelled.
    pub async fn run(self) {
        let Self { context, reconciler, watches, followed } = self;
        let (objects, queue) = (context.caches.of::<R::Object>(), WorkQueue::on(&context.clock));
        let needed = Arc::new(Notify::new());
        let (changed, wake) = (queue.clone(), needed.clone());
        objects.on_change(move |delta| {
            if R::concerns(delta.object()) {
                changed.add(ObjectKey::of(&**delta.object()));
                wake.notify_one();
            }
        });
        needed.notified().await;
        let api =
            start(Session::new(&context, queue.clone(), R::identity(), R::SOURCE), watches).await;
        let (reconciler, api, objects) = (&reconciler, &*api, &objects);
        let reconcile = move |key: ObjectKey| {
            async move {
                match objects.get(&key) {
                    None => reconciler.forget(&key),
                    Some(object) if R::concerns(&object) => {
                        let requeue = reconciler.reconcile(api, &object).await?;
                        let limit = |delay| api.context.limit_delay(delay, R::MAX_DELAY);
                        return Ok(requeue.map(limit));
                    }
                    Some(_) => {}
                }
                Ok(None)
            }
            .boxed()
        };
        let follow = async {
            let Some(mut value) = followed else { return };
            while value.changed().await.is_ok() {
                api.queue_all(R::concerns);
            }
        };
        tokio::join!(work(&context, &queue, R::WORKERS, &reconcile), follow);
    }
}

impl<S: Sweeper> Controller<S> {
    /// Sweeps once when the watches have their first lists, even if those are empty.
    pub fn sweeps_at_start(mut self) -> Self {
        self.watches.push(Box::new(|api| async move { api.queue_sweep(Duration::ZERO) }.boxed()));
        self
    }

    /// Runs until cancelled.
    pub async fn run_sweeps(self) {
        let Self { context, reconciler, watches, .. } = self;
        let (queue, identity) = (WorkQueue::on(&context.clock), Identity::controller(S::ACCOUNT));
        let api = start(Session::new(&context, queue.clone(), identity, S::ACCOUNT), watches).await;
        work(&context, &queue, 1, &|_| reconciler.sweep(&api).boxed()).await;
    }
}

async fn start(api: Session, watches: Vec<Watch>) -> Arc<Session> {
    let api = Arc::new(api);
    for watch in watches {
        watch(api.clone()).await;
    }
    api
}
