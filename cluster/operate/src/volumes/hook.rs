//! Velero's annotations for commands before and after a backup, and the volumes that lie between them. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use local::kubernetes::text;
use serde_json::Value;

use super::survey::claims_of;

/// As in Velero.
const USUAL_TIMEOUT: Duration = Duration::from_secs(30);
/// The author of one pod must not hold up the cluster's backups for good.
const MAX_TIMEOUT: Duration = Duration::from_secs(3600);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hook {
    /// `pre` or `post`.
    phase: &'static str,
    pub namespace: String,
    pub pod: String,
    pub container: String,
    pub command: Vec<String>,
    pub may_fail: bool,
    pub timeout: Duration,
}

impl Hook {
    fn of(pod: &Value, phase: &'static str) -> anyhow::Result<Option<Self>> {
        let key = |name: &str| format!("{phase}.hook.backup.velero.io/{name}");
        let value =
            |name| pod["metadata"]["annotations"][key(name)].as_str().filter(|it| !it.is_empty());
        let Some(command) = value("command") else { return Ok(None) };
        let command = match command.starts_with('[') {
            true => {
                serde_json::from_str(command).ok().filter(|words: &Vec<String>| !words.is_empty())
            }
            false => Some(vec![command.to_owned()]),
        };
        let timeout = value("timeout").map_or(Ok(USUAL_TIMEOUT), base::duration::parse).ok();
        let timeout = timeout.with_context(|| format!("{} is no duration", key("timeout")))?;
        ensure!(timeout <= MAX_TIMEOUT, "{} is over the limit of 1h", key("timeout"));
        Ok(Some(Self {
            phase,
            namespace: text(pod, "/metadata/namespace").to_owned(),
            pod: text(pod, "/metadata/name").to_owned(),
            container: value("container")
                .unwrap_or(text(pod, "/spec/containers/0/name"))
                .to_owned(),
            command: command
                .with_context(|| format!("{} is no JSON list of words", key("command")))?,
            may_fail: match value("on-error") {
                None | Some("Fail") => false,
                Some("Continue") => true,
                Some(_) => bail!("{} is neither Fail nor Continue", key("on-error")),
            },
            timeout: if timeout.is_zero() { USUAL_TIMEOUT } else { timeout },
        }))
    }
}

impl std::fmt::Display for Hook {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the {} hook of pod {}/{}", self.phase, self.namespace, self.pod)
    }
}

/// The hooks of one pod.
#[derive(Debug)]
pub struct Hooks {
    pub pre: Option<Hook>,
    pub post: Option<Hook>,
}

/// Claims whose volumes are read at one instant, while all of these pods are between their hooks.
#[derive(Debug, Default)]
pub struct Group {
    pub claims: BTreeSet<String>,
    /// Those that have hooks.
    pub pods: Vec<anyhow::Result<Hooks>>,
}

fn hooks_of(pod: &Value) -> anyhow::Result<Option<Hooks>> {
    let read = |phase| {
        let name = || format!("correct the hook of pod {}", diagnosis::fields::full_name(pod));
        Hook::of(pod, phase).with_context(name)
    };
    let hooks = Hooks { pre: read("pre")?, post: read("post")? };
    Ok(Some(hooks).filter(|hooks| hooks.pre.is_some() || hooks.post.is_some()))
}

/// The smallest groups in which each pod that has not ended has all of its `saved` claims.
pub fn groups(pods: &[Value], saved: &BTreeSet<&str>) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for pod in pods {
        let mut claims = claims_of(pod);
        claims.retain(|claim| saved.contains(claim.as_str()));
        let phase = text(pod, "/status/phase");
        if claims.is_empty() || matches!(phase, "Succeeded" | "Failed") {
            continue;
        }
        let mut joined = Group::default();
        for group in groups.extract_if(.., |group| !group.claims.is_disjoint(&claims)) {
            joined.claims.extend(group.claims);
            joined.pods.extend(group.pods);
        }
        joined.claims.extend(claims);
        joined.pods.extend(hooks_of(pod).transpose().filter(|_| phase == "Running"));
        groups.push(joined);
    }
    groups
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(name: &str, claims: &[&str], annotations: &[(&str, &str)]) -> Value {
        let volume = |claim| json!({"persistentVolumeClaim": {"claimName": claim}});
        let annotation = |(key, value): &(&str, &str)| {
            (format!("pre.hook.backup.velero.io/{key}"), json!(value))
        };
        json!({
            "metadata": {"namespace": "n", "name": name, "annotations": Value::from_iter(annotations.iter().map(annotation))},
            "spec": {"containers": [{"name": "first"}], "volumes": Vec::from_iter(claims.iter().map(volume))},
            "status": {"phase": "Running"},
        })
    }

    fn describe(annotations: &[(&str, &str)]) -> String {
        match Hook::of(&pod("p", &[], annotations), "pre") {
            Ok(Some(Hook { container, command, may_fail, timeout, .. })) => {
                format!("{container} {command:?} {may_fail} {timeout:?}")
            }
            Ok(None) => "none".to_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn annotations_are_read_with_veleros_defaults() {
        let sync = ("command", "sync");
        for (annotations, told) in [
            (&[("container", "c")][..], "none"),
            (&[("command", "/bin/a b")], r#"first ["/bin/a b"] false 30s"#),
            (&[("command", r#"["a", "b"]"#), ("container", "c")], r#"c ["a", "b"] false 30s"#),
            (&[sync, ("on-error", "Continue"), ("timeout", "2m")], "true 120s"),
            (&[("command", "[a]")], "no JSON list"),
            (&[("command", "[]")], "no JSON list"),
            (&[sync, ("on-error", "Ignore")], "neither Fail nor Continue"),
            (&[sync, ("timeout", "soon")], "no duration"),
        ] {
            assert!(describe(annotations).contains(told), "{}", describe(annotations));
        }
    }

    #[test]
    fn a_hooks_timeout_past_the_limit_is_refused() {
        let with = |timeout| describe(&[("command", "sync"), ("timeout", timeout)]);
        assert!(with("1h").ends_with("3600s") && with("61m").contains("over the limit"));
    }

    #[test]
    fn pods_that_share_volumes_are_in_one_group() {
        let pods = [&["a"][..], &["b"], &["c", "other"], &["a", "b"], &["other"]];
        let pods = pods.map(|claims| pod("p", claims, &[("command", "sync")]));
        let groups = groups(&pods, &["n/a", "n/b", "n/c", "n/d"].into());
        let sizes = groups.iter().map(|group| format!("{:?} {}", group.claims, group.pods.len()));
        assert_eq!(Vec::from_iter(sizes), [r#"{"n/c"} 1"#, r#"{"n/a", "n/b"} 3"#]);
    }
}
