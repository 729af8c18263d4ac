//! KubeSchedulerConfiguration. A field that this scheduler cannot honour is an error.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::Value;

use crate::extender::Extender;
use crate::framework::{DEFAULT_SCHEDULER, Plugin, Profile};
use crate::plugins::{ScoringStrategy, SpreadDefaults, Weighted};

const API_VERSION: &str = "kubescheduler.config.k8s.io/v1";
const ALL_POINTS: &str = "multiPoint";
const POINTS: [&str; 9] = [
    ALL_POINTS,
    "preEnqueue",
    "preFilter",
    "filter",
    "postFilter",
    "preScore",
    "score",
    "reserve",
    "preBind",
];

/// Plug-ins without which nothing is scheduled.
const REQUIRED: [&str; 2] = ["PrioritySort", "DefaultBinder"];

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Configuration {
    api_version: String,
    kind: String,
    pub client_connection: ClientConnection,
    pub leader_election: LeaderElection,
    pub percentage_of_nodes_to_score: u8,
    pub profiles: Vec<ProfileSettings>,
    pub extenders: Vec<Arc<Extender>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClientConnection {
    pub kubeconfig: Option<PathBuf>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LeaderElection {
    pub leader_elect: Option<bool>,
    pub lease_duration: Option<String>,
    pub renew_deadline: Option<String>,
    pub retry_period: Option<String>,
    pub resource_name: Option<String>,
    pub resource_namespace: Option<String>,
}

/// The differences of one profile from the default plug-ins.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct ProfileSettings {
    scheduler_name: Option<String>,
    plugins: BTreeMap<String, PluginSet>,
    plugin_config: Vec<PluginConfig>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct PluginSet {
    enabled: Vec<Weighted>,
    disabled: Vec<Weighted>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct PluginConfig {
    name: String,
    args: Value,
}

impl Configuration {
    /// The error names the field.
    pub fn from_value(value: Value) -> Result<Self, String> {
        let all: Self = serde_json::from_value(value).map_err(|error| error.to_string())?;
        if all.api_version != API_VERSION || all.kind != "KubeSchedulerConfiguration" {
            return Err(format!(
                "expected kind KubeSchedulerConfiguration and apiVersion {API_VERSION}"
            ));
        }
        if all.percentage_of_nodes_to_score > 100 {
            return Err("percentageOfNodesToScore: expected 0 to 100".to_owned());
        }
        if all.extenders.iter().filter(|extender| extender.binds()).count() > 1 {
            return Err("extenders: only one may have a bindVerb".to_owned());
        }
        for (index, profile) in all.profiles.iter().enumerate() {
            if all.profiles[..index].iter().any(|other| other.name() == profile.name()) {
                return Err(format!(
                    "profiles[{index}].schedulerName: {:?} occurs twice",
                    profile.name()
                ));
            }
            profile.check().map_err(|fault| format!("profiles[{index}].{fault}"))?;
        }
        Ok(all)
    }
}

impl ProfileSettings {
    fn name(&self) -> &str {
        self.scheduler_name.as_deref().unwrap_or(DEFAULT_SCHEDULER)
    }

    fn check(&self) -> Result<(), String> {
        let defaults = Profile::default_plugins();
        let mut known = vec![
            "SchedulingGates",
            "DefaultPreemption",
            "VolumeBinding",
            "VolumeZone",
            "NodeVolumeLimits",
            "DynamicResources",
        ];
        known.extend(defaults.filter.iter().map(|plugin| plugin.name()).chain(REQUIRED));
        known.extend(defaults.score.iter().map(|(plugin, _)| plugin.name()));
        known.sort_unstable();
        known.dedup();
        for (point, set) in &self.plugins {
            if !POINTS.contains(&point.as_str()) {
                return Err(format!("plugins.{point}: expected one of {}", POINTS.join(", ")));
            }
            if let Some(plugin) =
                set.enabled.iter().find(|plugin| !known.contains(&plugin.name.as_str()))
            {
                return Err(format!(
                    "plugins.{point}: there is no plug-in {:?}, only {}",
                    plugin.name,
                    known.join(", ")
                ));
            }
        }
        if let Some(name) =
            REQUIRED.into_iter().find(|name| self.weight(ALL_POINTS, name, 1).is_none())
        {
            return Err(format!("plugins.multiPoint: {name} must be enabled"));
        }
        self.strategy()
            .and(self.spread())
            .map(drop)
            .map_err(|fault| format!("pluginConfig: {fault}"))
    }

    fn strategy(&self) -> Result<Option<ScoringStrategy>, String> {
        let mut strategy = None;
        for PluginConfig { name, args } in &self.plugin_config {
            for (key, value) in args.as_object().ok_or("args must be an object")? {
                match (name.as_str(), key.as_str()) {
                    (_, "apiVersion" | "kind")
                    | ("PodTopologySpread", "defaultingType" | "defaultConstraints") => {}
                    ("NodeResourcesFit", "scoringStrategy") => {
                        strategy = serde_json::from_value(value.clone())
                            .map_err(|error| format!("{key}: {error}"))?
                    }
                    _ => return Err(format!("{key} of {name} is not supported; leave it out")),
                }
            }
        }
        Ok(strategy)
    }

    fn spread(&self) -> Result<SpreadDefaults, String> {
        let config = self.plugin_config.iter().find(|config| config.name == "PodTopologySpread");
        let args = config.map_or(&Value::Null, |config| &config.args);
        let constraints: Vec<_> = objects::view::nullable(&args["defaultConstraints"])
            .map_err(|error| format!("defaultConstraints: {error}"))?;
        match (args["defaultingType"].as_str(), &constraints[..]) {
            (None | Some("System"), []) => Ok(SpreadDefaults::system()),
            (Some("List"), all) => {
                SpreadDefaults::list(all).map_err(|fault| format!("defaultConstraints: {fault}"))
            }
            _ => {
                Err("defaultingType: expected List, or System without defaultConstraints"
                    .to_owned())
            }
        }
    }

    /// The weight of a plug-in at a point; `None` if it is disabled there.
    fn weight(&self, point: &str, name: &str, default: i64) -> Option<i64> {
        for set in [point, ALL_POINTS].into_iter().filter_map(|point| self.plugins.get(point)) {
            if let Some(plugin) = set.enabled.iter().find(|plugin| plugin.name == name) {
                return Some(plugin.weight());
            }
            if set.disabled.iter().any(|plugin| plugin.name == name || plugin.name == "*") {
                return None;
            }
        }
        Some(default)
    }

    fn select<P: Plugin + ?Sized>(&self, point: &str, plugins: &mut Vec<Arc<P>>) {
        plugins.retain(|plugin| self.weight(point, plugin.name(), 1).is_some());
    }

    pub fn apply(&self, mut profile: Profile) -> Profile {
        profile.name = self.name().to_owned();
        self.select("preEnqueue", &mut profile.pre_enqueue);
        self.select("preFilter", &mut profile.pre_filter);
        self.select("filter", &mut profile.filter);
        self.select("postFilter", &mut profile.post_filter);
        self.select("preScore", &mut profile.pre_score);
        self.select("reserve", &mut profile.reserve);
        self.select("preBind", &mut profile.pre_bind);
        if let Ok(spread) = self.spread()
            && let Some(plugin) =
                profile.pre_score.iter_mut().find(|plugin| plugin.name() == spread.name())
        {
            *plugin = Arc::new(spread);
        }
        let strategy = self.strategy().ok().flatten().map(Arc::new);
        profile.score.retain_mut(|(plugin, weight)| {
            if let Some(strategy) =
                strategy.clone().filter(|strategy| strategy.name() == plugin.name())
            {
                *plugin = strategy;
            }
            *weight = self.weight("score", plugin.name(), *weight).unwrap_or(0);
            *weight > 0
        });
        profile
    }
}
