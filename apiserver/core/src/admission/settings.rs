//! The settings of the plug-ins, and the file of `--admission-control-config-file`.

use std::path::{Path, PathBuf};

use apiserver_external::config_file::FileError;
use apiserver_external::config_file::file::{self, CONFIGURATION, document, each, require, typed};
use apiserver_external::webhook::users::WebhookUsers;
use base::error::chain;
use serde::Deserialize;
use serde_json::Value;

use super::event_rate_limit::{self, Limit};
use super::pod_security_settings::PodSecuritySettings;

#[derive(Default)]
pub struct Settings {
    pub(crate) pod_security: PodSecuritySettings,
    pub(super) event_limits: Vec<Limit>,
    /// The seconds of the default tolerations, if they are not upstream's.
    pub not_ready_seconds: Option<u32>,
    pub unreachable_seconds: Option<u32>,
    /// True for `--allow-privileged=false`.
    pub refuses_privileged: bool,
    pub mutating_users: WebhookUsers,
    pub validating_users: WebhookUsers,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    plugins: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    name: String,
    path: Option<PathBuf>,
    configuration: Option<Value>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct WebhookFile {
    kube_config_file: PathBuf,
}

impl Settings {
    /// The settings of `--hardened`.
    pub fn hardened() -> Self {
        Self::parse(include_str!("hardened.yaml"), Path::new("")).expect("a test reads it")
    }

    /// These settings, with those of each plug-in that the file names replaced.
    pub fn amended(self, path: &Path) -> Result<Self, FileError> {
        file::read(path, |text| self.amend(text, path.parent().unwrap_or(Path::new("."))))
    }

    pub fn limits_events(&self) -> bool {
        !self.event_limits.is_empty()
    }

    pub(super) fn parse(text: &str, directory: &Path) -> Result<Self, String> {
        Self::default().amend(text, directory)
    }

    fn amend(self, text: &str, directory: &Path) -> Result<Self, String> {
        let File { plugins } = typed(document(text, CONFIGURATION, "AdmissionConfiguration")?)?;
        let (mut settings, mut seen) = (self, Vec::new());
        each("plugins", plugins, |Entry { name, path, configuration }| {
            require(!seen.contains(&name), &format!("name: {name} is given twice"))?;
            seen.push(name.clone());
            let mut take = |text: &str| settings.take(&name, text, directory);
            match (configuration, path) {
                (Some(inline), _) => {
                    take(&inline.to_string()).map_err(|error| format!("configuration: {error}"))
                }
                (None, Some(path)) => file::read(&directory.join(path), take)
                    .map_err(|error| format!("path: {}", chain(&error))),
                (None, None) => Err("configuration: this or path is needed".to_owned()),
            }
        })?;
        Ok(settings)
    }

    fn take(&mut self, plugin: &str, text: &str, directory: &Path) -> Result<(), String> {
        let users = || {
            let file: WebhookFile =
                typed(document(text, CONFIGURATION, "WebhookAdmissionConfiguration")?)?;
            WebhookUsers::read(&directory.join(file.kube_config_file))
                .map_err(|error| chain(&error))
        };
        match plugin {
            "PodSecurity" => self.pod_security = PodSecuritySettings::parse(text)?,
            "EventRateLimit" => self.event_limits = event_rate_limit::parse(text)?,
            "MutatingAdmissionWebhook" => self.mutating_users = users()?,
            "ValidatingAdmissionWebhook" => self.validating_users = users()?,
            _ => {
                return Err(format!(
                    "{plugin} cannot be configured, only PodSecurity, EventRateLimit, \
                     MutatingAdmissionWebhook and ValidatingAdmissionWebhook; remove the entry"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use objects::Identity;
    use serde_json::json;

    use super::super::Plugins;
    use super::super::testing::{Case, World};
    use super::*;

    const FILE: &str = "
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: PodSecurity
  configuration:
    apiVersion: pod-security.admission.config.k8s.io/v1
    kind: PodSecurityConfiguration
    defaults: {enforce: baseline, enforce-version: v1.30}
    exemptions: {usernames: [root], namespaces: [system], runtimeClasses: [vm]}
";

    #[test]
    fn defaults_hold_for_all_but_the_exempt() {
        for (namespace, user, outcome) in [
            ("default", "jane", "\"baseline:v1.30\""),
            ("default", "root", "admitted"),
            ("system", "jane", "admitted"),
        ] {
            let world =
                World::default().namespace(namespace, "Active").account(namespace, "default");
            let plugins = Plugins::default().with(Settings::parse(FILE, Path::new("")).unwrap());
            let case = Case::new("", "pods")
                .plugins(plugins)
                .namespace(namespace)
                .by(Identity::new(user, &[]));
            let found = case.object(json!({"spec": {"hostPID": true}})).outcome(&world);
            assert!(found.contains(outcome), "{namespace} {user}: {found}");
        }
    }

    #[test]
    fn errors_name_the_field() {
        for (old, new, part) in [
            ("baseline", "strict", "defaults.enforce:"),
            ("v1.30", "v2", "defaults.enforce-version:"),
            ("enforce:", "enforced:", "defaults.enforced:"),
            ("usernames", "users", "exemptions.users"),
            ("[vm]", "['']", "exemptions:"),
            ("name: PodSecurity", "name: Priority", "plugins[0].configuration: Priority"),
        ] {
            let error = Settings::parse(&FILE.replace(old, new), Path::new("")).err().expect(new);
            assert!(error.contains(part), "{error}");
        }
    }
}
