//! Pod rules: the containers that each one selects, and the behaviour that it gives them.

use std::sync::Arc;
use std::time::Duration;

use objects::quantity::Quantity;
use objects::selector::{LabelSelector, Operator, Requirement};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Map, Value};
use tokio::sync::watch;

use super::behaviour::{Behaviour, Exit, Readiness};
use crate::pod::credentials::matches_glob;
use crate::pod::types::{Container as Spec, Pod};

const FIELDS: &str = "namespace, name, labels, image, container, startAfter, ready, readyAfter, exit, \
    oomKill, pullError, logs, cpu, memory, stopAfter and ignoreMissing";
/// As a kubelet's limit of a termination message.
const MAX_MESSAGE_BYTES: usize = 4096;

/// One entry of the list `pods` in a document of rules. It is written as it was read.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(try_from = "Value")]
pub struct PodRule {
    source: Value,
    selector: Selector,
    behaviour: Behaviour,
}

/// Patterns in which `*` stands for any text. An absent one selects everything.
#[derive(Clone, Debug, Default, PartialEq)]
struct Selector {
    namespace: Option<String>,
    name: Option<String>,
    labels: Option<LabelSelector>,
    image: Option<String>,
    container: Option<String>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}{}{fault}", if .field.is_empty() { "" } else { ": " })]
pub struct RuleError {
    /// The path within the rule, such as `exit.code`; empty for the rule as a whole.
    pub field: String,
    pub fault: String,
}

/// The rules of a cluster's hollow nodes. Clones share them.
#[derive(Clone, Default)]
pub struct Rules(watch::Sender<Arc<Vec<PodRule>>>);

impl Rules {
    /// Replaces all rules, also for the pods that run.
    pub fn set(&self, rules: Vec<PodRule>) {
        self.0.send_replace(Arc::new(rules));
    }

    pub fn get(&self) -> Arc<Vec<PodRule>> {
        self.0.borrow().clone()
    }

    pub fn subscribe(&self) -> watch::Receiver<Arc<Vec<PodRule>>> {
        self.0.subscribe()
    }
}

impl Serialize for PodRule {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.source.serialize(serializer)
    }
}

impl TryFrom<Value> for PodRule {
    type Error = RuleError;

    fn try_from(source: Value) -> Result<Self, RuleError> {
        Self::parse(&source)
    }
}

impl PodRule {
    pub fn parse(source: &Value) -> Result<Self, RuleError> {
        let (mut selector, mut behaviour) = (Selector::default(), Behaviour::default());
        let rule = Field { path: String::new(), value: source };
        for (name, field) in rule.members("{labels: {app: web}, ready: false}")? {
            match name {
                "namespace" => selector.namespace = Some(field.pattern()?),
                "name" => selector.name = Some(field.pattern()?),
                "labels" => selector.labels = Some(field.labels()?),
                "image" => selector.image = Some(field.pattern()?),
                "container" => selector.container = Some(field.pattern()?),
                "startAfter" => behaviour.start_after = Some(field.duration()?),
                "ready" | "readyAfter" if behaviour.readiness.is_some() => {
                    return Err(field.error("a rule has either ready or readyAfter"));
                }
                "ready" if field.boolean()? => {
                    behaviour.readiness = Some(Readiness::After(Duration::ZERO));
                }
                "ready" => behaviour.readiness = Some(Readiness::Never),
                "readyAfter" => behaviour.readiness = Some(Readiness::After(field.duration()?)),
                "exit" | "oomKill" if behaviour.exit.is_some() => {
                    return Err(field.error("a rule has either exit or oomKill"));
                }
                "exit" => behaviour.exit = Some(field.exit()?),
                "oomKill" => behaviour.exit = Some(field.oom_kill()?),
                "pullError" => behaviour.pull_error = Some(field.text()?.into()),
                "logs" => behaviour.logs = Some(field.lines()?),
                "cpu" => behaviour.milli_cpu = Some(field.quantity()?.milli_value()),
                "memory" => behaviour.memory_bytes = Some(field.quantity()?.value()),
                "stopAfter" => behaviour.stop_after = Some(field.duration()?),
                "ignoreMissing" => behaviour.ignores_missing = Some(field.boolean()?),
                _ => return Err(field.error(format!("unknown field; a pod rule has {FIELDS}"))),
            }
        }
        if behaviour == Behaviour::default() {
            return Err(rule.error("the rule has no effect; add one, such as `ready: false`"));
        }
        Ok(Self { source: source.clone(), selector, behaviour })
    }

    /// The behaviour that this rule gives a container, if it selects it.
    ///
    /// A rule for a whole pod means its main containers. Init containers and sidecars get from it only the
    /// faults that come before a start.
    pub fn behaviour_of(&self, pod: &Pod, spec: &Spec) -> Option<Behaviour> {
        if !self.selector.selects(pod, spec) {
            return None;
        }
        let is_main = pod.spec.containers.iter().any(|main| main.name == spec.name);
        Some(match is_main || self.selector.container.is_some() {
            true => self.behaviour.clone(),
            false => Behaviour {
                pull_error: self.behaviour.pull_error.clone(),
                ignores_missing: self.behaviour.ignores_missing,
                ..Behaviour::default()
            },
        })
    }
}

impl Selector {
    fn selects(&self, pod: &Pod, spec: &Spec) -> bool {
        let fits = |pattern: &Option<String>, text: &str| {
            pattern.as_ref().is_none_or(|pattern| matches_glob(pattern, text))
        };
        let label = |key: &str| pod.metadata.labels.as_ref()?.get(key).map(String::as_str);
        fits(&self.namespace, pod.namespace())
            && fits(&self.name, pod.name())
            && fits(&self.container, &spec.name)
            && (fits(&self.image, &spec.image) || fits(&self.image, without_version(&spec.image)))
            && self.labels.as_ref().is_none_or(|labels| labels.matches(label))
    }
}

/// An image as it is written, without tag and digest.
fn without_version(image: &str) -> &str {
    let image = image.split_once('@').map_or(image, |(name, _)| name);
    image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(image, |(name, _)| name)
}

/// A value with its place in the rule.
struct Field<'a> {
    path: String,
    value: &'a Value,
}

impl<'a> Field<'a> {
    fn error(&self, fault: impl ToString) -> RuleError {
        RuleError { field: self.path.clone(), fault: fault.to_string() }
    }

    fn expected(&self, kind: &str) -> RuleError {
        self.error(format!("must be {kind}, and is {}", self.value))
    }

    fn members(&self, example: &str) -> Result<Vec<(&'a str, Field<'a>)>, RuleError> {
        let members: Option<&'a Map<String, Value>> = self.value.as_object();
        let members = members.ok_or_else(|| self.expected(&format!("a map such as {example}")))?;
        let dot = if self.path.is_empty() { "" } else { "." };
        let mut fields = Vec::new();
        for (name, value) in members {
            let path = format!("{}{dot}{name}", self.path);
            fields.push((name.as_str(), Field { path, value }));
        }
        Ok(fields)
    }

    fn text(&self) -> Result<&'a str, RuleError> {
        let text = self.value.as_str().filter(|text| !text.is_empty());
        text.ok_or_else(|| self.expected("a string that is not empty"))
    }

    /// YAML reads `2` and `true` as other things than strings.
    fn scalar(&self) -> Result<String, RuleError> {
        match self.value {
            Value::String(text) => Ok(text.clone()),
            Value::Number(_) | Value::Bool(_) => Ok(self.value.to_string()),
            Value::Null | Value::Array(_) | Value::Object(_) => Err(self.expected("a string")),
        }
    }

    fn pattern(&self) -> Result<String, RuleError> {
        self.text().map(str::to_owned)
    }

    fn boolean(&self) -> Result<bool, RuleError> {
        self.value.as_bool().ok_or_else(|| self.expected("true or false"))
    }

    fn duration(&self) -> Result<Duration, RuleError> {
        base::duration::parse(&self.scalar()?).map_err(|error| self.error(error))
    }

    fn quantity(&self) -> Result<Quantity, RuleError> {
        let quantity = Quantity::parse(&self.scalar()?).ok().filter(|one| !one.is_negative());
        quantity.ok_or_else(|| self.expected("a quantity such as 250m or 64Mi"))
    }

    fn labels(&self) -> Result<LabelSelector, RuleError> {
        if let Some(text) = self.value.as_str() {
            return LabelSelector::parse(text).map_err(|error| self.error(error));
        }
        let mut requirements = Vec::new();
        for (key, field) in self.members("{app: web}, or a selector such as \"tier!=db\"")? {
            let requirement = Requirement::new(key, Operator::Equals, vec![field.scalar()?]);
            requirements.push(requirement.map_err(|error| field.error(error))?);
        }
        Ok(LabelSelector::new(requirements))
    }

    fn lines(&self) -> Result<Arc<[String]>, RuleError> {
        let texts: Option<Vec<&str>> = match self.value {
            Value::Array(items) => items.iter().map(Value::as_str).collect(),
            single => single.as_str().map(|text| vec![text]),
        };
        let texts = texts.ok_or_else(|| self.expected("a string or a list of strings"))?;
        let lines =
            texts.into_iter().flat_map(|text| text.strip_suffix('\n').unwrap_or(text).split('\n'));
        Ok(lines.map(str::to_owned).collect())
    }

    fn times(&self) -> Result<u32, RuleError> {
        let times = self.value.as_u64().and_then(|times| u32::try_from(times).ok());
        times.filter(|times| *times > 0).ok_or_else(|| self.expected("a number from 1"))
    }

    fn exit(&self) -> Result<Exit, RuleError> {
        let mut exit = Exit::default();
        for (name, field) in self.members("{code: 1, after: 2s}")? {
            match name {
                "after" => exit.after = field.duration()?,
                "times" => exit.times = Some(field.times()?),
                "code" => {
                    let code = field.value.as_u64().and_then(|code| u8::try_from(code).ok());
                    let code = code.ok_or_else(|| field.expected("a number from 0 to 255"))?;
                    exit.code = i32::from(code);
                }
                "reason" => exit.reason = field.text()?.to_owned(),
                "message" if field.text()?.len() > MAX_MESSAGE_BYTES => {
                    return Err(field.error(format!("is longer than {MAX_MESSAGE_BYTES} bytes")));
                }
                "message" => exit.message = field.text()?.to_owned(),
                _ => {
                    let fault = "unknown field; exit has after, code, reason, message and times";
                    return Err(field.error(fault));
                }
            }
        }
        Ok(exit)
    }

    fn oom_kill(&self) -> Result<Exit, RuleError> {
        let mut exit = Exit::out_of_memory();
        for (name, field) in self.members("{after: 2s}")? {
            match name {
                "after" => exit.after = field.duration()?,
                "times" => exit.times = Some(field.times()?),
                _ => return Err(field.error("unknown field; oomKill has after and times")),
            }
        }
        Ok(exit)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_bad_rule_is_refused_with_its_field() {
        let cases = [
            (json!("web"), "must be a map"),
            (json!({"name": "web"}), "the rule has no effect"),
            (json!({"redy": false}), "redy: unknown field"),
            (json!({"ready": "no"}), "ready: must be true or false"),
            (json!({"ready": true, "readyAfter": "1s"}), "readyAfter: a rule has either"),
            (json!({"exit": {}, "oomKill": {}}), "oomKill: a rule has either"),
            (json!({"startAfter": 5}), "startAfter: \"5\""),
            (json!({"exit": 1}), "exit: must be a map"),
            (json!({"exit": {"code": 256}}), "exit.code: must be a number from 0 to 255"),
            (json!({"exit": {"times": 0}}), "exit.times: must be a number from 1"),
            (json!({"exit": {"message": "m".repeat(4097)}}), "exit.message: is longer"),
            (json!({"oomKill": {"code": 1}}), "oomKill.code: unknown field"),
            (json!({"cpu": "-1"}), "cpu: must be a quantity"),
            (json!({"logs": [1]}), "logs: must be a string or a list"),
            (json!({"labels": {"a": "b c"}}), "labels.a: "),
        ];
        for (rule, start) in cases {
            let error = PodRule::parse(&rule).unwrap_err().to_string();
            assert!(error.starts_with(start), "{rule}: {error}");
        }
    }

    #[test]
    fn a_rule_selects_by_all_of_its_patterns() {
        let pod = json!({
            "metadata": {"namespace": "shop", "name": "web-1", "labels": {"app": "web", "v": "2"}},
            "spec": {
                "initContainers": [{"name": "setup", "image": "host:5000/tools"}],
                "containers": [
                    {"name": "app", "image": "host:5000/shop/web:2"},
                    {"name": "proxy", "image": "envoy"},
                ],
            },
        });
        let pod = Pod::parse(&pod.to_string()).unwrap();
        let cases = [
            (json!({}), "app proxy"),
            (json!({"namespace": "shop", "name": "web-*"}), "app proxy"),
            (json!({"namespace": "shop", "name": "web"}), ""),
            (json!({"labels": {"app": "web", "v": 2}}), "app proxy"),
            (json!({"labels": "app!=web"}), ""),
            (json!({"image": "*/web"}), "app"),
            (json!({"image": "*/web:1"}), ""),
            (json!({"image": "host"}), ""),
            (json!({"container": "setup"}), "setup"),
            (json!({"container": "*"}), "setup app proxy"),
            (json!({"container": "*p*r*o*x*"}), "proxy"),
        ];
        for (mut source, names) in cases {
            source["ready"] = false.into();
            let rule = PodRule::parse(&source).unwrap();
            let selected = pod.spec.all_containers().filter(|spec| {
                rule.behaviour_of(&pod, spec).is_some_and(|one| one.readiness.is_some())
            });
            let selected: Vec<&str> = selected.map(|spec| spec.name.as_str()).collect();
            assert_eq!(selected.join(" "), names, "{source}");
            assert_eq!(json!(rule), source);
        }
    }
}
