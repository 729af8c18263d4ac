//! The configurations of the controllers, the scheduler and a kubelet.

use std::sync::Arc;

use client::Connector;
use controller_manager::Signing;
use kubelet_lite::{KubeletConfig, StaticPods};
use local::exit::Usage;
use scheduler::configuration::Configuration;
use settings::controllers::ControllerSettings;
use settings::kinds::owned;
use settings::kubelet::common::CommonOptions;

use crate::api::authority::FilesAuthority;

/// The caller gives the pods' range, which a cluster may choose only later.
pub fn controllers(
    settings: &ControllerSettings,
    connector: Connector,
    signer: Option<FilesAuthority>,
) -> Result<controller_manager::Config, Usage> {
    let mut config = controller_manager::Config::new(connector);
    config.disabled = settings.disabled()?;
    let (duration, timings) = (settings.cluster_signing_duration, &mut config.timings);
    config.signing = signer.map(|signer| Signing { authority: Arc::new(signer), duration });
    timings.node_grace = settings.node_monitor_grace_period.unwrap_or(timings.node_grace);
    timings.autoscaler_period =
        settings.horizontal_pod_autoscaler_sync_period.unwrap_or(timings.autoscaler_period);
    timings.terminated_pod_threshold =
        settings.terminated_pod_gc_threshold.unwrap_or(timings.terminated_pod_threshold);
    Ok(config)
}

pub fn scheduler(
    file: &Configuration,
    connector: Connector,
    metrics: Option<scheduler::Metrics>,
) -> scheduler::Config {
    scheduler::Config {
        profiles: file.profiles.clone(),
        extenders: file.extenders.clone(),
        percentage_of_nodes_to_score: file.percentage_of_nodes_to_score,
        metrics,
        ..scheduler::Config::new(connector)
    }
}

/// `config` has the node's capacity and the role's policy of eviction. DNS is the caller's, who asks the cluster.
pub fn kubelet(settings: &CommonOptions, config: &mut KubeletConfig) {
    if let Some(pods) = settings.max_pods {
        config.capacity.pods = pods;
    }
    config.cloud = settings.cloud();
    config.resolv_conf = owned(&settings.resolv_conf);
    if let Some(path) = settings.pod_manifest_path.as_ref().filter(|path| !path.exists()) {
        tracing::warn!("no static pods until {} exists", path.display());
    }
    config.static_pods = owned(&settings.pod_manifest_path).map(|path| StaticPods { path, admit });
    config.policy.unsafe_sysctls.clone_from(&settings.allowed_unsafe_sysctls);
    config.policy.refuses_tokens = settings.authentication_token_webhook == Some(false);
    config.volume_bin_max_age = settings.volume_bin_max_age;
    settings.resources.apply(config);
}

/// Defaults and validates a static pod as the API would.
fn admit(pod: &mut serde_json::Value) -> Result<(), String> {
    let rows = ::resources::resource::builtin();
    let row = rows.into_iter().find(|row| row.kind == "Pod").expect("the table has pods");
    row.strategy.default(pod);
    ::resources::resource::adopt_app_armor_annotations(pod);
    let faults = objects::validation::metadata::validate(pod, true, row.name_check);
    let first = faults.into_iter().chain(row.validate(pod)).next();
    first.map_or(Ok(()), |fault| Err(fault.to_string()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn a_static_pod_gets_the_profile_of_its_annotation() {
        let annotations =
            json!({"container.apparmor.security.beta.kubernetes.io/a": "runtime/default"});
        let mut pod = json!({
            "metadata": {"name": "p", "namespace": "default", "annotations": annotations},
            "spec": {"containers": [{"name": "a", "image": "i:1"}]},
        });
        assert_eq!(super::admit(&mut pod), Ok(()));
        let context = &pod["spec"]["containers"][0]["securityContext"];
        assert_eq!(context["appArmorProfile"]["type"], "RuntimeDefault");
    }
}
