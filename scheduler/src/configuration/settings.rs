//! The fields that take effect, and their checks.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use base::order::Order;
use findings::{Findings, Ignored, LetterCase, Refusals, as_flag};
use serde::Deserialize;
use serde_json::Value;

use super::unread;
use crate::extender::Extender;
use crate::framework::{DEFAULT_SCHEDULER, Plugin, Profile};
use crate::plugins::{ScoringStrategy, SpreadDefaults, Weighted};

const API_VERSION: &str = "kubescheduler.config.k8s.io/v1";
const KIND: &str = "KubeSchedulerConfiguration";
const ALL_POINTS: &str = "multiPoint";
const POINTS: [&str; 16] = [
    ALL_POINTS,
    "preEnqueue",
    "queueSort",
    "preFilter",
    "filter",
    "postFilter",
    "preScore",
    "score",
    "reserve",
    "permit",
    "preBind",
    "bind",
    "postBind",
    "placementGenerate",
    "placementScore",
    "podGroupPostFilter",
];

/// Plug-ins without which nothing is scheduled, with their points.
const REQUIRED: [(&str, &str); 2] = [("queueSort", "PrioritySort"), ("bind", "DefaultBinder")];

/// Upstream's plug-ins that have no counterpart of their own here.
const UNREAD_PLUGINS: [&str; 2] = ["NodeDeclaredFeatures", "VolumeRestrictions"];

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Configuration {
    #[serde(rename = "apiVersion")]
    _api_version: String,
    #[serde(rename = "kind")]
    _kind: String,
    pub client_connection: ClientConnection,
    pub leader_election: LeaderElection,
    pub percentage_of_nodes_to_score: u8,
    pub profiles: Vec<ProfileSettings>,
    pub extenders: Vec<Arc<Extender>>,
    #[serde(skip)]
    pub ignored: Ignored,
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
    percentage_of_nodes_to_score: Option<u8>,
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
    pub fn from_value(mut value: Value) -> Result<Self, Refusals> {
        if value["apiVersion"] != API_VERSION || value["kind"] != KIND {
            let expected = format!("`apiVersion: {API_VERSION}` and `kind: {KIND}` are expected");
            return Err(Refusals::of("", expected));
        }
        objects::object::drop_nulls(&mut value);
        let mut findings = Findings::default();
        findings.take_unread(&mut value, unread::FIELDS);
        // Without a configuration there is a refusal.
        let mut all: Self = findings.typed(&value, LetterCase::Exact).unwrap_or_default();
        if all.percentage_of_nodes_to_score > 100 {
            findings.refuse("percentageOfNodesToScore", "expected 0 to 100");
        }
        if all.extenders.iter().filter(|extender| extender.binds()).count() > 1 {
            findings.refuse("extenders", "only one may have a bindVerb");
        }
        for (index, profile) in all.profiles.iter().enumerate() {
            let mut own = profile.check();
            if all.profiles[..index].iter().any(|other| other.name() == profile.name()) {
                own.refuse("schedulerName", format!("{:?} occurs twice", profile.name()));
            }
            findings.include(&format!("profiles[{index}]"), own);
        }
        all.client_connection.kubeconfig.take_if(|path| path.as_os_str().is_empty());
        all.ignored = findings.finish()?;
        Ok(all)
    }
}

impl PluginConfig {
    fn check(&self) -> Findings {
        let mut findings = Findings::default();
        if !self.args.is_object() {
            findings.refuse("", "an object is expected");
        }
        for (key, value) in self.args.as_object().into_iter().flatten() {
            match (self.name.as_str(), key.as_str()) {
                (_, "apiVersion" | "kind")
                | ("PodTopologySpread", "defaultingType" | "defaultConstraints") => {}
                ("NodeResourcesFit", "scoringStrategy") => {
                    let mut own = Findings::default();
                    own.typed::<ScoringStrategy>(value, LetterCase::Exact);
                    findings.include(key, own);
                }
                (name, key) => match unread::argument(name, key) {
                    Some(row) => row.judge(key, &as_flag(value), &mut findings),
                    None => {
                        findings.refuse(key, format!("{name} has no such argument; leave it out"))
                    }
                },
            }
        }
        findings
    }
}

impl ProfileSettings {
    fn name(&self) -> &str {
        self.scheduler_name.as_deref().unwrap_or(DEFAULT_SCHEDULER)
    }

    fn check(&self) -> Findings {
        let mut findings = Findings::default();
        if self.percentage_of_nodes_to_score.is_some_and(|percentage| percentage > 0) {
            findings.ignore("percentageOfNodesToScore");
        }
        self.check_plugins(&mut findings);
        for (index, config) in self.plugin_config.iter().enumerate() {
            findings.include(&format!("pluginConfig[{index}].args"), config.check());
        }
        findings.check("pluginConfig", self.spread());
        findings
    }

    fn check_plugins(&self, findings: &mut Findings) {
        let defaults = Profile::default_plugins();
        let mut known = vec![
            "SchedulingGates",
            "DefaultPreemption",
            "VolumeBinding",
            "VolumeZone",
            "NodeVolumeLimits",
            "DynamicResources",
        ];
        known.extend(REQUIRED.map(|(_, name)| name).into_iter().chain(UNREAD_PLUGINS));
        known.extend(defaults.filter.iter().map(|plugin| plugin.name()));
        known.extend(defaults.score.iter().map(|(plugin, _)| plugin.name()));
        known.order();
        known.dedup();
        for (point, set) in &self.plugins {
            let field = format!("plugins.{point}");
            if !POINTS.contains(&point.as_str()) {
                findings.refuse(&field, format!("expected one of {}", POINTS.join(", ")));
            }
            for plugin in set.enabled.iter().filter(|one| !known.contains(&one.name.as_str())) {
                let reason =
                    format!("there is no plugin {:?}, only {}", plugin.name, known.join(", "));
                findings.refuse(&field, reason);
            }
            for plugin in
                set.disabled.iter().filter(|one| UNREAD_PLUGINS.contains(&one.name.as_str()))
            {
                findings.ignore(format!("{field}.disabled[{}]", plugin.name));
            }
        }
        for (point, name) in REQUIRED {
            if self.weight(point, name, 1).is_none() {
                findings.refuse("plugins", format!("{name} must be enabled"));
            }
        }
    }

    fn strategy(&self) -> Option<ScoringStrategy> {
        let config = self.plugin_config.iter().rfind(|config| config.name == "NodeResourcesFit")?;
        ScoringStrategy::deserialize(config.args.get("scoringStrategy")?).ok()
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
        let strategy = self.strategy().map(Arc::new);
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
