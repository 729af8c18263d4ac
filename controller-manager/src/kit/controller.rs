//! The declaration of a controller: its reconciler, and the watches that queue its keys.

use std::time::Duration;

use base::task::BoxFuture;
use client::cache::Object;
use client::{Delta, ObjectKey};
use objects::Identity;
use tokio::sync::watch;

use super::owner::{by_selector, controller_of, matches};
use super::runner::{AnyReconciler, AnySweeper, Handler, Runner, Spec};
use super::session::MAX_DELAY;
use super::{Cached, CachedKind, Owner, Requeue, Session};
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
pub fn versions<K: ?Sized>(delta: &Delta<K>) -> impl Iterator<Item = &K> {
    let old = if let Delta::Updated { old, .. } = delta { Some(&**old) } else { None };
    old.into_iter().chain([&**delta.object()])
}

/// The builder of a controller. It erases the types of the reconciler and its handlers, so that one [`Runner`] serves all.
pub struct Controller<R> {
    reconciler: R,
    runner: Runner,
}

impl<R> Controller<R> {
    pub fn new(context: &Context, reconciler: R) -> Self {
        Self { reconciler, runner: Runner::new(context) }
    }

    /// Lets `handler` queue the objects that a change of another kind affects. Watches start in this
    /// order, each when the one before has its first list.
    pub fn watches<K: Cached>(
        mut self,
        handler: impl Fn(&Delta<K>, &Session) + Send + Sync + 'static,
    ) -> Self {
        let handler: Handler = Box::new(move |delta, api| handler(&delta.typed(), api));
        self.runner.watch(CachedKind::of::<K>(), Some(handler));
        self
    }

    /// Waits for the cache of a kind that is only read.
    pub fn reads<K: Cached>(mut self) -> Self {
        self.runner.watch(CachedKind::of::<K>(), None);
        self
    }
}

impl<R: Reconciler> Controller<R> {
    /// Reconciles an object when one that it controls changes.
    pub fn owns<K: Cached>(mut self) -> Self {
        self.runner.watch(CachedKind::of::<K>(), Some(queue_owners(CachedKind::of::<R::Object>())));
        self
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
    pub fn follows(mut self, value: Option<watch::Receiver<String>>) -> Self {
        self.runner.followed = value;
        self
    }

    /// Runs until cancelled.
    pub fn run(self) -> BoxFuture<'static, ()> {
        let spec = Spec {
            kind: CachedKind::of::<R::Object>(),
            identity: R::identity,
            source: R::SOURCE,
            workers: R::WORKERS,
            max_delay: R::MAX_DELAY,
            concerns: |object| R::concerns(object.typed()),
        };
        self.runner.run(spec, Box::new(self.reconciler))
    }
}

impl<S: Sweeper> Controller<S> {
    /// Sweeps once when the watches have their first lists, even if those are empty.
    pub fn sweeps_at_start(mut self) -> Self {
        self.runner.sweeps_at_start = true;
        self
    }

    /// Runs until cancelled.
    pub fn run_sweeps(self) -> BoxFuture<'static, ()> {
        self.runner.run_sweeps(S::ACCOUNT, Box::new(self.reconciler))
    }
}

impl<R: Reconciler> AnyReconciler for R {
    fn reconcile<'a>(
        &'a self,
        api: &'a Session,
        object: &'a dyn Object,
    ) -> BoxFuture<'a, Result<Requeue>> {
        Box::pin(Reconciler::reconcile(self, api, object.typed()))
    }

    fn forget(&self, key: &ObjectKey) {
        Reconciler::forget(self, key);
    }
}

impl<S: Sweeper> AnySweeper for S {
    fn sweep<'a>(&'a self, api: &'a Session) -> BoxFuture<'a, Result<Requeue>> {
        Box::pin(Sweeper::sweep(self, api))
    }
}

/// A handler that queues the controller of a changed object, if that controller is of `kind`.
fn queue_owners(kind: &CachedKind) -> Handler {
    let kind = kind.resource().kind;
    Box::new(move |delta, api| {
        for object in versions(delta) {
            if let Some(owner) = controller_of(object.metadata())
                && owner.kind == kind
            {
                api.queue(object.namespace(), &owner.name);
            }
        }
    })
}
