//! The extension points of DynamicResources.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use base::clock::Clock;
use client::light::resource_claim::FINALIZER;
use futures::future::BoxFuture;
use kube::{Client, ResourceExt};
use tokio::sync::Notify;

use super::allocation::is_prepared;
use super::inventory::Inventory;
use super::needs::{Choice, Needs, claims_of, other_consumers};
use super::search::Unfit;
use super::write::Writer;
use crate::cluster::{Cluster, Devices, NodeId, NodeInfo, OnDemand, PodInfo};
use crate::framework::{
    BindError, CycleState, Events, Filter, Nodes, Plugin, PreBind, PreEnqueue, PreFilter, PreScore,
    Rejection, Relevance, Reserve, Score, normalize,
};

/// Time for devices to meet their binding conditions, as upstream's `bindingTimeout`.
const BINDING_TIMEOUT: Duration = Duration::from_secs(600);

const NAME: &str = "DynamicResources";

pub struct DynamicResources {
    client: Client,
    clock: Clock,
    pub caches: OnDemand<Devices>,
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Default)]
struct State {
    /// `None` after a change of slices or taint rules.
    inventory: Option<Arc<Inventory>>,
    /// By the uid of the pod, from Reserve to the end of PreBind, which takes the choices.
    reserved: HashMap<Arc<str>, Vec<Arc<Choice>>>,
    /// A choice counts while anything holds it: the write may outlast its pod.
    assumed: Vec<Weak<Choice>>,
    /// From Filter to Reserve of one cycle. As upstream, a selector that fails on one node keeps the pod off all,
    /// or its mistake would go unseen.
    selector_fault: Option<String>,
}

impl State {
    fn assume(&mut self, choice: Choice) -> Arc<Choice> {
        let choice = Arc::new(choice);
        self.assumed.retain(|other| other.strong_count() > 0);
        self.assumed.push(Arc::downgrade(&choice));
        choice
    }
}

impl DynamicResources {
    pub fn new(client: Client, clock: Clock) -> Self {
        Self {
            client,
            clock,
            caches: OnDemand::default(),
            state: Mutex::default(),
            changed: Notify::new(),
        }
    }

    /// Number of pods that wait for their devices.
    pub fn waiting(&self) -> usize {
        self.state().reserved.len()
    }

    /// Must be called after each change of a claim.
    pub fn wake(&self) {
        self.changed.notify_waiters();
    }

    /// Must be called after each change of a slice or a taint rule.
    pub fn invalidate(&self) {
        self.state().inventory = None;
    }

    /// Frees the devices that an earlier attempt allocated for this pod alone, which may tie it to a
    /// node where it does not fit. The claims are chosen at once, so the pod must not be binding.
    pub fn deallocate(self: &Arc<Self>, pod: &PodInfo) -> Option<BoxFuture<'static, ()>> {
        let mut claims = claims_of(pod, self.caches.get()?).ok()?;
        let mut state = self.state();
        claims.retain(|claim| {
            let mut assumed = state.assumed.iter().filter_map(Weak::upgrade);
            claim.status.allocation.is_some()
                && other_consumers(claim, pod) == 0
                && claim.finalizers().iter().any(|name| name == FINALIZER)
                && assumed.all(|other| other.claim.metadata.uid != claim.metadata.uid)
        });
        if claims.is_empty() {
            return None;
        }
        let freed =
            claims.into_iter().map(|claim| Choice { claim, allocation: Some(Default::default()) });
        let (freed, this): (Vec<_>, _) =
            (freed.map(|choice| state.assume(choice)).collect(), self.clone());
        Some(Box::pin(async move {
            let Some(caches) = this.caches.get() else { return };
            for choice in freed {
                if let Err(error) = this.writer(caches).deallocate(&choice.claim).await {
                    let error = client::readable(&error);
                    tracing::warn!(claim = choice.claim.name_any(), %error, "cannot deallocate");
                    tokio::time::sleep(DEALLOCATION_PAUSE).await;
                }
            }
        }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn writer<'a>(&'a self, caches: &'a Devices) -> Writer<'a> {
        Writer { client: &self.client, clock: &self.clock, claims: &caches.claims }
    }

    fn needs(&self, pod: &PodInfo) -> Result<Needs, Rejection> {
        let caches =
            self.caches.get().ok_or_else(|| Rejection::final_("devices are not listed yet"))?;
        let mut state = self.state();
        let inventory = state.inventory.get_or_insert_with(|| Inventory::of(caches).into()).clone();
        // Read before the cache: a choice ends only after the cache has it.
        let assumed: Vec<_> = state.assumed.iter().filter_map(Weak::upgrade).collect();
        let assumed: Vec<&Choice> = assumed.iter().map(|choice| &**choice).collect();
        Needs::of(pod, caches, inventory, &assumed).map_err(Rejection::final_)
    }

    async fn until_prepared(&self, pod: &PodInfo, caches: &Devices) -> Result<(), String> {
        loop {
            let changed = self.changed.notified();
            if !self.state().reserved.contains_key(&pod.uid) {
                return Err("the pod is gone".to_owned());
            }
            let mut is_done = true;
            for claim in claims_of(pod, caches)? {
                claim.status.allocation.as_ref().ok_or("a claim was deallocated")?;
                is_done &= is_prepared(&claim)?;
            }
            if is_done {
                self.state().reserved.remove(&pod.uid);
                return Ok(());
            }
            changed.await;
        }
    }
}

/// Pause after a failed deallocation, because the pod is retried as soon as that ends.
const DEALLOCATION_PAUSE: Duration = Duration::from_secs(1);

impl Plugin for DynamicResources {
    fn name(&self) -> &'static str {
        NAME
    }

    fn events(&self) -> Events {
        Events::DEVICES | Events::NODE_ADDED | Events::NODE_LABELS
    }
}

impl PreEnqueue for DynamicResources {
    fn pre_enqueue(&self, pod: &PodInfo) -> Result<(), Rejection> {
        match pod.device_claims.iter().find(|claim| claim.resource_claim_name.is_none()) {
            Some(claim) => Err(Rejection::final_(format!(
                "the ResourceClaim for {:?} is not created yet",
                claim.name
            ))),
            None => Ok(()),
        }
    }
}

impl PreFilter for DynamicResources {
    fn pre_filter(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        _: &Cluster,
    ) -> Result<(Relevance, Nodes), Rejection> {
        if pod.device_claims.is_empty() {
            return Ok((Relevance::Skip, Nodes::All));
        }
        self.state().selector_fault = None;
        state.insert(self.needs(pod)?);
        Ok((Relevance::Relevant, Nodes::All))
    }
}

impl Filter for DynamicResources {
    fn filter(&self, state: &CycleState, _: &PodInfo, info: &NodeInfo) -> Result<(), Rejection> {
        let Some((needs, node)) = state.get::<Needs>().zip(info.node.as_ref()) else {
            return Ok(());
        };
        needs.score(node).map(drop).map_err(|unfit| {
            if let Unfit::Selector(reason) = &unfit {
                self.state().selector_fault = Some(reason.clone());
            }
            Rejection::final_(unfit.into_message())
        })
    }
}

impl PreScore for DynamicResources {
    fn pre_score(
        &self,
        state: &mut CycleState,
        _: &PodInfo,
        _: &Cluster,
        _: &[NodeId],
    ) -> Relevance {
        if state.get().is_some_and(Needs::has_alternatives) {
            Relevance::Relevant
        } else {
            Relevance::Skip
        }
    }
}

impl Score for DynamicResources {
    fn score(&self, state: &CycleState, _: &PodInfo, info: &NodeInfo) -> i64 {
        state.get::<Needs>().and_then(|needs| needs.score(info.node.as_ref()?).ok()).unwrap_or(0)
    }

    fn normalize(&self, scores: &mut [i64]) {
        normalize(scores, false);
    }
}

impl Reserve for DynamicResources {
    fn reserve(&self, pod: &PodInfo, info: &NodeInfo) -> Result<(), Rejection> {
        let Some(node) = info.node.as_ref().filter(|_| !pod.device_claims.is_empty()) else {
            return Ok(());
        };
        if let Some(fault) = self.state().selector_fault.take() {
            return Err(Rejection::final_(fault));
        }
        let choices = self.needs(pod)?.choose(node).map_err(Rejection::final_)?;
        let mut state = self.state();
        let choices = choices.into_iter().map(|choice| state.assume(choice)).collect();
        state.reserved.insert(pod.uid.clone(), choices);
        Ok(())
    }

    fn unreserve(&self, pod: &PodInfo, _: &str) {
        if self.state().reserved.remove(&pod.uid).is_some() {
            self.wake();
        }
    }
}

impl PreBind for DynamicResources {
    fn pre_bind<'a>(
        &'a self,
        pod: &'a PodInfo,
        _: &'a str,
    ) -> BoxFuture<'a, Result<(), BindError>> {
        let choices = self.state().reserved.get_mut(&pod.uid).map(std::mem::take);
        let Some((choices, caches)) = choices.zip(self.caches.get()) else {
            return Box::pin(async { Ok(()) });
        };
        Box::pin(async move {
            for choice in choices {
                self.writer(caches).reserve(&choice, pod).await?;
            }
            let prepared =
                tokio::time::timeout(BINDING_TIMEOUT, self.until_prepared(pod, caches)).await;
            let Err(reason) = prepared.unwrap_or_else(|_| Err("timed out".to_owned())) else {
                return Ok(());
            };
            // The next attempt starts afresh, once the last consumer has given up.
            for claim in claims_of(pod, caches).unwrap_or_default() {
                if is_prepared(&claim) != Ok(true) {
                    self.writer(caches).leave(&claim, pod).await?;
                }
            }
            Err(BindError::Denied { plugin: NAME, reason: format!("binding devices: {reason}") })
        })
    }
}
