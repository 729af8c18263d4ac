//! A hollow node as a whole: the pods that it finds at its start, and changes of the rules.

use async_trait::async_trait;
use tokio::sync::watch;

use super::pod::SimulatedPod;
use crate::hollow::{Hollow, Rules};
use crate::pod::shared::Shared;
use crate::pod::types::Pod;
use crate::provider::{PodProvider, Profile, Provider};

pub struct Simulated;

pub fn hollow(shared: &Shared) -> &Hollow {
    Hollow::of(&*shared.config.runtime).expect("this provider is chosen for that runtime alone")
}

#[async_trait]
impl Provider for Simulated {
    fn profile(&self) -> Profile {
        Profile {
            resync_interval: None,
            repeats_probes: false,
            reports_steps: false,
            started: "Container simulated: no process runs, and nothing answers at its address",
        }
    }

    fn for_pod(&self) -> Box<dyn PodProvider> {
        Box::<SimulatedPod>::default()
    }

    fn restore(&self, shared: &Shared, pods: &[Pod]) {
        hollow(shared).restore(pods);
    }

    async fn keep_up(&self, shared: &Shared, _: watch::Receiver<bool>) {
        let Some(mut rules) = hollow(shared).rules().map(Rules::subscribe) else { return };
        loop {
            shared.pods.retry_all();
            if rules.changed().await.is_err() {
                return;
            }
        }
    }

    fn check_streams(&self, node: &str) -> Result<(), String> {
        Err(format!(
            "the pods of node {node} are simulated and have no process: real ones need --runtime containers"
        ))
    }
}
