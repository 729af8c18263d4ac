//! PodSecurityConfiguration: the standards of namespaces without labels, and exemptions.

use std::collections::BTreeMap;

use apiserver_external::config_file::file::{document, require, typed};
use resources::resource::pod_security::{Level, Policy};
use serde::Deserialize;

#[derive(Default)]
pub struct PodSecuritySettings {
    pub defaults: Policy,
    pub exemptions: Exemptions,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct File {
    defaults: BTreeMap<String, String>,
    exemptions: Exemptions,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct Exemptions {
    namespaces: Vec<String>,
    usernames: Vec<String>,
    runtime_classes: Vec<String>,
}

impl Exemptions {
    /// The reason of an exemption, as the audit log has it.
    pub fn reason(&self, namespace: &str, user: &str, runtime_class: &str) -> Option<&'static str> {
        [
            ("namespace", &self.namespaces, namespace),
            ("user", &self.usernames, user),
            ("runtimeClass", &self.runtime_classes, runtime_class),
        ]
        .into_iter()
        .find_map(|(reason, exempt, name)| {
            exempt.iter().any(|exempt| exempt == name).then_some(reason)
        })
    }
}

impl PodSecuritySettings {
    pub fn parse(text: &str) -> Result<Self, String> {
        let fields =
            document(text, "pod-security.admission.config.k8s.io", "PodSecurityConfiguration")?;
        let file: File = typed(fields)?;
        // An empty runtime class would exempt nearly every pod.
        require(file.exemptions.reason("", "", "").is_none(), "exemptions: a name is empty")?;
        let mut defaults = Policy::default();
        for (field, value) in file.defaults.iter().filter(|(_, value)| !value.is_empty()) {
            set(&mut defaults, field, value)
                .map_err(|expected| format!("defaults.{field}: {expected} is expected"))?;
        }
        Ok(Self { defaults, exemptions: file.exemptions })
    }
}

fn set(policy: &mut Policy, field: &str, value: &str) -> Result<(), &'static str> {
    let versioned = field.strip_suffix("-version");
    let standard = match versioned.unwrap_or(field) {
        "enforce" => &mut policy.enforce,
        "warn" => &mut policy.warn,
        "audit" => &mut policy.audit,
        _ => return Err("enforce, warn or audit, or one of them with -version,"),
    };
    if versioned.is_none() {
        standard.level = Level::parse(value).ok_or("privileged, baseline or restricted")?;
    } else if value != "latest" {
        let minor = value.strip_prefix("v1.").and_then(|minor| minor.parse().ok());
        standard.version = Some(minor.ok_or("latest or a version such as v1.37")?);
    }
    Ok(())
}
