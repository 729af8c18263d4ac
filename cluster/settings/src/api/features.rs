//! `--feature-gates` and `--runtime-config`, which pass where they ask for what is served anyway.

use findings::{Findings, Ignored};
use local::exit::Usage;

use crate::declaration::Declared;
use crate::flags::name_and_value;

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode, topic = ControlPlane)]
pub struct FeatureOptions {
    /// Feature gates, each with its default of this Kubernetes version; any other value is refused
    #[arg(long, value_name = "GATE=BOOL,…")]
    feature_gates: Vec<String>,
    /// API versions that must be served, or must not; one that disagrees with discovery is refused
    #[arg(long, value_name = "GROUP/VERSION=BOOL,…")]
    runtime_config: Vec<String>,
}

impl FeatureOptions {
    pub fn judge(&self) -> Result<Ignored, Usage> {
        let mut findings = Findings::default();
        findings.feature_gates("--feature-gates", &self.feature_gates.join(","));
        judge_versions(&mut findings, "--runtime-config", &self.runtime_config.join(","));
        findings.finish().map_err(|refusals| Usage(refusals.to_string()))
    }
}

/// Refuses each entry of `--runtime-config` that would change which versions are served.
pub fn judge_versions(findings: &mut Findings, field: &str, entries: &str) {
    for entry in entries.split(',').filter(|entry| !entry.is_empty()) {
        let (key, value) = name_and_value(entry);
        match (key, matches!(value, "true" | "")) {
            // All versions that this server has are on, but upstream has more.
            ("api/all", true) => findings.ignore(format!("{field} {entry}")),
            (_, is_on) if key != "api/all" && is_on == is_served(key) => {}
            _ => {
                let reason = "is not supported: the served versions cannot be chosen; leave it out";
                findings.refuse(field, format!("{entry} {reason}"));
            }
        }
    }
}

fn is_served(key: &str) -> bool {
    key == "api/ga"
        || ::resources::resource::builtin().iter().any(|row| {
            let version = row.api_version();
            key == version
                || key.strip_prefix("api/") == Some(version.as_str())
                || key == format!("{version}/{}", row.plural)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_that_agree_pass_and_the_others_are_named() {
        for (line, expected) in [
            ("--feature-gates=WatchList=true,KMSv1=false --feature-gates=EnvFiles=true", "passes"),
            ("--runtime-config=resource.k8s.io/v1=true,api/v1 --runtime-config=", "passes"),
            ("--runtime-config=api/alpha=false,batch/v1/jobs=true", "passes"),
            ("--runtime-config=api/all=true", "no effect here: --runtime-config api/all=true"),
            ("--runtime-config=api/all=false", "api/all=false is not supported"),
            ("--runtime-config=batch/v1,kites/v1", "--runtime-config: kites/v1 is not"),
            ("--feature-gates=WatchList=true,KMSv1=true", "--feature-gates: KMSv1=true is no"),
        ] {
            let words: Vec<&str> = line.split(' ').collect();
            let options: FeatureOptions = crate::flags::parse(&words).expect("known flags");
            let verdict = match options.judge() {
                Ok(ignored) => ignored.warning().unwrap_or_else(|| "passes".to_owned()),
                Err(Usage(refusal)) => refusal,
            };
            assert!(verdict.contains(expected), "{line}: {verdict}");
        }
    }
}
