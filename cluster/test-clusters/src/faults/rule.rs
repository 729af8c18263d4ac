//! Fault rules: the requests that each one selects, and the fault that it gives them. Pure.

use std::time::Duration;

use apiserver::intercept::Request;
use findings::Findings;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Longer than any request may take, and than the patience of tests.
const MAX_DURATION: Duration = Duration::from_secs(3600);
const WRITES: [&str; 5] = ["create", "update", "patch", "delete", "deletecollection"];
const VERBS: [&str; 8] =
    ["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Fault {
    Conflict,
    Throttle,
    Error,
    Delay,
    LostAnswer,
    Crash,
    Lag,
    Cut,
    Expire,
    StaleList,
}

/// The things that a fault can hit, and that its rule counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Occasion {
    Request,
    /// A write that names a resourceVersion.
    Precondition,
    /// A list, or a watch with initial events, that accepts an earlier state.
    AnyVersion,
    /// A write that changed the store.
    Stored,
    /// A change that a watch is about to send.
    Event,
}

impl Fault {
    /// The name in a rule.
    pub fn name(self) -> &'static str {
        match self {
            Self::Conflict => "conflict",
            Self::Throttle => "throttle",
            Self::Error => "error",
            Self::Delay => "delay",
            Self::LostAnswer => "lostAnswer",
            Self::Crash => "crash",
            Self::Lag => "lag",
            Self::Cut => "cut",
            Self::Expire => "expire",
            Self::StaleList => "staleList",
        }
    }

    pub fn occasion(self) -> Occasion {
        match self {
            Self::Throttle | Self::Error | Self::Delay => Occasion::Request,
            Self::Conflict => Occasion::Precondition,
            Self::StaleList => Occasion::AnyVersion,
            Self::LostAnswer | Self::Crash => Occasion::Stored,
            Self::Lag | Self::Cut | Self::Expire => Occasion::Event,
        }
    }
}

impl Occasion {
    fn verbs(self) -> &'static [&'static str] {
        match self {
            Self::Request => &VERBS,
            Self::Precondition => &["update", "patch", "delete"],
            Self::AnyVersion => &["list", "watch"],
            Self::Stored => &WRITES,
            Self::Event => &["watch"],
        }
    }

    pub fn plural(self) -> &'static str {
        match self {
            Self::Request => "requests",
            Self::Precondition => "writes with a resourceVersion",
            Self::AnyVersion => "lists that accept an earlier state",
            Self::Stored => "stored writes",
            Self::Event => "watch events",
        }
    }
}

/// One entry of the list `faults` in a document of rules. An absent selector selects everything, but for `user`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct FaultRule {
    pub fault: Fault,
    /// By default the controller's.
    pub user: Option<String>,
    /// True for a controller with the test's credentials: all other users are selected, and the test is spared.
    pub shared: Option<bool>,
    pub verb: Option<String>,
    /// `PLURAL[.GROUP][/SUBRESOURCE]`; the subresource `*` is any or none.
    pub resource: Option<String>,
    /// May end with `*`, like `name`.
    pub namespace: Option<String>,
    pub name: Option<String>,
    /// The first occasion that is hit, counted from 1.
    pub nth: Option<u64>,
    /// Distance between the occasions that are hit.
    pub every: Option<u64>,
    /// A number, or `always`.
    pub times: Option<Value>,
    pub duration: Option<String>,
    pub code: Option<u16>,
    /// Seconds.
    pub retry_after: Option<u32>,
    /// Number of changes that a stale list misses.
    pub behind: Option<usize>,
}

impl FaultRule {
    /// A rule that hits the controller's first occasion.
    pub fn new(fault: Fault) -> Self {
        Self {
            fault,
            user: None,
            shared: None,
            verb: None,
            resource: None,
            namespace: None,
            name: None,
            nth: None,
            every: None,
            times: None,
            duration: None,
            code: None,
            retry_after: None,
            behind: None,
        }
    }

    pub fn is_shared(&self) -> bool {
        self.shared == Some(true)
    }

    pub fn selects(&self, request: &Request, controller: &str) -> bool {
        let fits = |pattern: &Option<String>, text: &str| match pattern.as_deref() {
            None => true,
            Some(pattern) => {
                pattern.strip_suffix('*').map_or(pattern == text, |start| text.starts_with(start))
            }
        };
        let is_of_user = match &self.user {
            Some(user) => *user == request.user,
            None => self.is_shared() != (request.user == controller),
        };
        is_of_user
            && self.verb.as_ref().is_none_or(|verb| *verb == request.verb)
            && self.resource.as_ref().is_none_or(|resource| is_resource(resource, request))
            && fits(&self.namespace, &request.namespace)
            && fits(&self.name, &request.name)
    }

    /// True if the rule hits the `count`-th occasion that it selects.
    pub fn hits(&self, count: u64) -> bool {
        let Some(later) = count.checked_sub(self.nth.unwrap_or(1)) else { return false };
        let every = self.every.unwrap_or(1).max(1);
        let times = match &self.times {
            Some(times) => times.as_u64().unwrap_or(u64::MAX),
            None if self.every.is_some() => u64::MAX,
            None => 1,
        };
        later.is_multiple_of(every) && later / every < times
    }

    /// Zero for a fault that has none.
    pub fn duration(&self) -> Duration {
        let parsed = self.duration.as_deref().and_then(|text| base::duration::parse(text).ok());
        parsed.unwrap_or_default()
    }

    fn check_selectors(&self, findings: &mut Findings) {
        let verbs = self.fault.occasion().verbs();
        if self.verb.as_ref().is_some_and(|verb| !verbs.contains(&verb.as_str())) {
            let (fault, verbs) = (self.fault.name(), verbs.join(", "));
            findings.refuse("verb", format!("the fault {fault} can hit only {verbs}"));
        }
        if self.user.as_ref().is_some_and(|user| user.is_empty() || user.contains('*')) {
            findings.refuse("user", "name one user, or leave the field out for the controller");
        }
        if self.is_shared() && (self.fault == Fault::Crash || self.verb.as_deref() == Some("get")) {
            findings.refuse("shared", "a crash or a failed get would hit the test too; remove it");
        }
        if self.resource.as_ref().is_some_and(|resource| !is_well_formed(resource)) {
            let form = "write a plural in lower case, as in pods, deployments.apps or jobs/status";
            findings.refuse("resource", form);
        }
        for (field, pattern) in [("namespace", &self.namespace), ("name", &self.name)] {
            let Some(pattern) = pattern else { continue };
            if pattern.is_empty() || pattern.strip_suffix('*').unwrap_or(pattern).contains('*') {
                findings.refuse(field, "write a name, or its beginning followed by *");
            }
        }
    }

    fn check_counts(&self, findings: &mut Findings) {
        let behind = self.behind.map(|behind| behind as u64);
        for (field, count) in [("nth", self.nth), ("every", self.every), ("behind", behind)] {
            if count == Some(0) {
                findings.refuse(field, "give at least 1");
            }
        }
        let is_count = |times: &Value| *times == "always" || times.as_u64().is_some_and(|n| n > 0);
        if !self.times.as_ref().is_none_or(is_count) {
            findings.refuse("times", "give a number from 1, or always");
        }
    }

    fn check_settings(&self, findings: &mut Findings) {
        let timed = [Fault::Delay, Fault::Lag];
        for (field, is_set, faults) in [
            ("duration", self.duration.is_some(), &timed[..]),
            ("code", self.code.is_some(), &[Fault::Error][..]),
            ("retryAfter", self.retry_after.is_some(), &[Fault::Throttle, Fault::Error][..]),
            ("behind", self.behind.is_some(), &[Fault::StaleList][..]),
        ] {
            if is_set && !faults.contains(&self.fault) {
                let names = Vec::from_iter(faults.iter().map(|fault| fault.name())).join(" and ");
                findings.refuse(field, format!("this is a setting of {names} only; remove it"));
            }
        }
        if timed.contains(&self.fault) {
            match self.duration.as_deref().map(base::duration::parse) {
                None => findings.refuse("duration", "it is required; write for example 500ms"),
                Some(Err(error)) => findings.refuse("duration", error),
                Some(Ok(duration)) if duration.is_zero() || duration > MAX_DURATION => {
                    findings.refuse("duration", "give more than 0s and at most 1h");
                }
                Some(Ok(_)) => {}
            }
        }
        if self.code.is_some_and(|code| !matches!(code, 500 | 503 | 504)) {
            findings.refuse("code", "an API server fails with 500, 503 or 504");
        }
        if self.retry_after == Some(0) {
            findings.refuse("retryAfter", "give at least 1 second, or leave the field out");
        }
    }
}

impl crate::rules::Rule for FaultRule {
    fn check(&self, findings: &mut Findings) {
        self.check_selectors(findings);
        self.check_counts(findings);
        self.check_settings(findings);
    }
}

/// One line of YAML, without the absent fields.
impl std::fmt::Display for FaultRule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{{fault: {}", self.fault.name())?;
        let fields = serde_json::to_value(self).map_err(|_| std::fmt::Error)?;
        let aim =
            ["user", "shared", "verb", "resource", "namespace", "name", "nth", "every", "times"];
        for name in aim.into_iter().chain(["duration", "code", "retryAfter", "behind"]) {
            match (name, &fields[name]) {
                (_, Value::Null) => {}
                // YAML reads none of these as anything but a string.
                ("verb" | "resource" | "times" | "duration", Value::String(text)) => {
                    write!(f, ", {name}: {text}")?;
                }
                (_, value) => write!(f, ", {name}: {value}")?,
            }
        }
        write!(f, "}}")
    }
}

/// The resource of a request, as a rule names it.
pub fn resource_of(request: &Request) -> String {
    let Request { resource, group, subresource, .. } = request;
    let dot = if group.is_empty() { "" } else { "." };
    let slash = if subresource.is_empty() { "" } else { "/" };
    format!("{resource}{dot}{group}{slash}{subresource}")
}

fn is_resource(pattern: &str, request: &Request) -> bool {
    let (resource, subresource) = pattern.split_once('/').unwrap_or((pattern, ""));
    let (plural, group) = resource.split_once('.').unwrap_or((resource, request.group.as_str()));
    plural == request.resource
        && group == request.group
        && (subresource == "*" || subresource == request.subresource)
}

pub(super) fn is_well_formed(pattern: &str) -> bool {
    let is_word = |word: &str| {
        let is_letter = |letter: char| matches!(letter, 'a'..='z' | '0'..='9' | '-');
        !word.is_empty() && word.chars().all(is_letter)
    };
    let (resource, subresource) = pattern.split_once('/').unwrap_or((pattern, "*"));
    resource.split('.').all(is_word) && (subresource == "*" || is_word(subresource))
}

#[cfg(test)]
pub(super) mod tests {
    use findings::LetterCase;
    use objects::decode::{Format, decode};

    use super::*;
    use crate::rules::Rule;

    fn checked(yaml: &str) -> Result<FaultRule, findings::Refusals> {
        let value = decode(Format::Yaml, yaml.as_bytes()).expect("YAML").object;
        let rule: FaultRule = findings::read(&value, LetterCase::Exact)?;
        let mut findings = Findings::default();
        rule.check(&mut findings);
        findings.finish().map(|_| rule)
    }

    pub fn rule(yaml: &str) -> FaultRule {
        checked(yaml).expect(yaml)
    }

    /// A request of the controller for `deployments.apps` `shop/web`.
    pub fn request(verb: &str, subresource: &str) -> Request {
        Request {
            user: "controller".into(),
            verb: verb.into(),
            group: "apps".into(),
            resource: "deployments".into(),
            subresource: subresource.into(),
            namespace: "shop".into(),
            name: "web".into(),
            ..Request::default()
        }
    }

    #[test]
    fn a_bad_rule_is_refused_with_its_field() {
        for (yaml, field) in [
            ("{fault: explode}", "fault"),
            ("{fault: error, verbs: get}", "verbs"),
            ("{fault: conflict, verb: create}", "verb"),
            ("{fault: lag, duration: 1s, verb: list}", "verb"),
            ("{fault: error, resource: Pods}", "resource"),
            ("{fault: error, resource: pods/}", "resource"),
            ("{fault: error, user: '*'}", "user"),
            ("{fault: error, verb: get, shared: true}", "shared"),
            ("{fault: error, name: '*-web'}", "name"),
            ("{fault: error, nth: 0}", "nth"),
            ("{fault: error, times: often}", "times"),
            ("{fault: error, code: 404}", "code"),
            ("{fault: cut, duration: 1s}", "duration"),
            ("{fault: delay}", "duration"),
            ("{fault: delay, duration: 2h}", "duration"),
            ("{fault: throttle, retryAfter: 0}", "retryAfter"),
        ] {
            let refusal = checked(yaml).expect_err(yaml).to_string();
            assert!(refusal.starts_with(&format!("{field}: ")), "{yaml}: {refusal}");
        }
    }

    #[test]
    fn a_rule_selects_by_user_verb_resource_and_name() {
        for (selectors, subresource, expected) in [
            ("", "status", true),
            ("user: admin", "", false),
            ("shared: true", "", false),
            ("verb: patch", "", false),
            ("resource: deployments", "", true),
            ("resource: deployments", "status", false),
            ("resource: deployments.apps/status", "status", true),
            ("resource: deployments.other", "", false),
            ("resource: deployments/*", "", true),
            ("namespace: shop, name: we*", "", true),
            ("name: we", "", false),
        ] {
            let rule = rule(&format!("{{fault: error, {selectors}}}"));
            let found = rule.selects(&request("update", subresource), "controller");
            assert_eq!(found, expected, "{selectors}");
        }
    }

    #[test]
    fn a_rule_hits_the_occasions_that_it_counts() {
        for (counts, expected) in [
            ("", vec![1]),
            ("nth: 2, times: 3", vec![2, 3, 4]),
            ("nth: 5, times: always", vec![5, 6, 7]),
            ("every: 3", vec![1, 4, 7]),
            ("nth: 2, every: 2, times: 2", vec![2, 4]),
        ] {
            let rule = rule(&format!("{{fault: error, {counts}}}"));
            assert_eq!(Vec::from_iter((1..=7).filter(|n| rule.hits(*n))), expected, "{counts}");
        }
    }

    #[test]
    fn a_printed_rule_reads_as_itself() {
        let text = r#"{fault: delay, user: "a:b", resource: jobs/*, name: "7", nth: 2, times: always, duration: 1s}"#;
        assert_eq!(rule(text).to_string(), text);
    }
}
