//! The choice and allocation of a pod's devices from device plug-ins.

use std::collections::BTreeSet;

use base::order::CollectOrdered;

use super::holdings::{Grant, Holdings};
use super::inventory::{self, Plugin};
use super::messages::{AllocateResponse, Candidates, DeviceIds, IdsOfContainer, PreferenceRequest};
use crate::pod::actual::runs_before_others;
use crate::pod::qos;
use crate::pod::shared::Shared;
use crate::pod::types::Pod;

type Ids = BTreeSet<String>;

/// Allocates the resources that plug-ins manage, but for those that the pod gets `by_claim`.
pub(super) async fn allocate(
    shared: &Shared,
    pod: &Pod,
    held: &mut Holdings,
    by_claim: &[&str],
) -> Result<(), String> {
    let _turn = shared.devices.allocating.lock().await;
    let others = Holdings::of_others(&shared.layout, pod.uid()).await?;
    let mut grants = Vec::new();
    for resource in inventory::known(&shared.layout)? {
        if qos::requested(pod, &resource) == 0 || by_claim.contains(&resource.as_str()) {
            continue;
        }
        let plugin = plugin(shared, &resource)?;
        let taken: Ids = others.iter().flat_map(|other| other.ids(&resource)).collect_set();
        let mut pool = Pool {
            free: &plugin.healthy - &taken,
            reusable: &plugin.healthy & &held.ids(&resource).collect_set(),
        };
        let granted = grant(&plugin, pod, &resource, &mut pool).await;
        grants.extend(granted.map_err(|error| format!("{resource}: {error}"))?);
    }
    if grants.is_empty() && held.claims.is_empty() {
        return Ok(());
    }
    held.grants = grants;
    held.save(&shared.layout, pod.uid()).await
}

async fn grant(
    plugin: &Plugin,
    pod: &Pod,
    resource: &str,
    pool: &mut Pool,
) -> Result<Vec<Grant>, String> {
    let mut grants = Vec::new();
    for container in pod.spec.all_containers() {
        let Ok(count @ 1..) = usize::try_from(qos::listed(&container.resources.limits, resource))
        else {
            continue;
        };
        let ids = pool.choose(count, &preferred(plugin, pool, count).await?)?;
        match runs_before_others(pod, container) {
            true => pool.reusable.extend(ids.clone()),
            false => pool.free.retain(|id| !ids.contains(id)),
        }
        let request = IdsOfContainer { container: Some(DeviceIds { ids: ids.clone() }) };
        let answer: AllocateResponse = plugin.call("Allocate", &request).await?;
        let allocation = answer.container.ok_or("Allocate has answered for no container")?;
        grants.push(Grant {
            container: container.name.clone(),
            resource: resource.to_owned(),
            ids,
            allocation,
        });
    }
    Ok(grants)
}

async fn preferred(plugin: &Plugin, pool: &Pool, count: usize) -> Result<Vec<String>, String> {
    if !plugin.options.has_preference || pool.free.len() <= count {
        return Ok(Vec::new());
    }
    let container = Some(Candidates {
        available: pool.free.iter().cloned().collect(),
        required: pool.reusable.intersection(&pool.free).take(count).cloned().collect(),
        size: count.try_into().unwrap_or(i32::MAX),
    });
    let answer: IdsOfContainer =
        plugin.call("GetPreferredAllocation", &PreferenceRequest { container }).await?;
    Ok(answer.container.unwrap_or_default().ids)
}

/// Lets plug-ins that have asked for it reset a container's devices before each start.
pub async fn pre_start(shared: &Shared, pod: &Pod, container: &str) -> Result<(), String> {
    for grant in Holdings::read(&shared.layout, pod.uid())?.grants {
        if grant.container != container {
            continue;
        }
        let plugin = plugin(shared, &grant.resource)?;
        if plugin.options.pre_start_required {
            plugin.call::<()>("PreStartContainer", &DeviceIds { ids: grant.ids }).await?;
        }
    }
    Ok(())
}

fn plugin(shared: &Shared, resource: &str) -> Result<std::sync::Arc<Plugin>, String> {
    shared
        .devices
        .plugins
        .get(resource)
        .ok_or_else(|| format!("the device plugin of {resource} is not registered"))
}

/// The devices of one resource that a pod may take.
struct Pool {
    free: Ids,
    /// Those of its init containers or of its former sandbox. The scheduler has counted them once.
    reusable: Ids,
}

impl Pool {
    fn choose(&self, count: usize, preferred: &[String]) -> Result<Vec<String>, String> {
        let mut free = self.free.clone();
        let order = self.reusable.iter().chain(preferred).chain(&self.free);
        let chosen: Vec<_> = order.filter_map(|id| free.take(id)).take(count).collect();
        match chosen.len() {
            found if found == count => Ok(chosen),
            found => Err(format!(
                "requested number of devices unavailable. Requested: {count}, Available: {found}"
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reuse_comes_before_preference_and_nothing_is_taken_twice() {
        let ids = |letters: &str| letters.chars().map(String::from).collect::<Ids>();
        for (reusable, preferred, count, wanted) in [
            ("", "", 2, Some("ab")),
            ("", "cx", 2, Some("ca")),
            ("cx", "bc", 3, Some("cba")),
            ("x", "y", 4, None),
        ] {
            let pool = Pool { free: ids("abc"), reusable: ids(reusable) };
            let chosen = pool.choose(count, &Vec::from_iter(ids(preferred)));
            assert_eq!(chosen.ok().map(|ids| ids.concat()).as_deref(), wanted);
        }
    }
}
