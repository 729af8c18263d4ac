//! The choice of admission plug-ins.

use apiserver::admission::{Plugins, Settings};
use local::exit::Usage;

use super::contradiction;
use crate::declaration::Declared;
use crate::kinds::Input;

const EVENT_LIMIT: &str = "EventRateLimit";
/// Plug-ins that `--hardened` enables.
const HARDENING: [&str; 2] = ["DenyServiceExternalIPs", EVENT_LIMIT];
/// Plug-ins without which `--hardened` is refused.
const ESSENTIAL: [&str; 3] = ["NamespaceLifecycle", "NodeRestriction", "ServiceAccount"];

#[derive(Clone, Debug, Default, Declared)]
#[setting(scope = EachNode, topic = Admission)]
pub struct AdmissionPlugins {
    /// Admission plugins to run besides the default ones
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    #[setting(protects)]
    enable_admission_plugins: Vec<String>,
    /// Default admission plugins to disable
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    disable_admission_plugins: Vec<String>,
    /// AdmissionConfiguration: defaults and exemptions of PodSecurity, limits of EventRateLimit, credentials for webhooks
    #[arg(long, value_name = "FILE")]
    #[setting(protects)]
    admission_control_config_file: Option<Input>,
    /// Allow privileged containers in pods and pod templates [default: true]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    #[setting(protects_unless("true"))]
    allow_privileged: Option<bool>,
    /// Time for which a new pod stays on a node that is not ready, unless it has its own toleration [default: 300]
    #[arg(long, value_name = "SECONDS")]
    default_not_ready_toleration_seconds: Option<u32>,
    /// Time for which a new pod stays on an unreachable node, unless it has its own toleration [default: 300]
    #[arg(long, value_name = "SECONDS")]
    default_unreachable_toleration_seconds: Option<u32>,
    #[arg(skip)]
    is_hardened: bool,
}

impl AdmissionPlugins {
    /// Applies `--hardened`, and returns the settings that are on.
    pub fn harden(&mut self) -> Result<Vec<String>, Usage> {
        if let Some(name) = ESSENTIAL.into_iter().find(|name| self.is_disabled(name)) {
            return Err(contradiction(&format!("{name} in --disable-admission-plugins")));
        }
        let enabled = HARDENING.into_iter().filter(|name| !self.is_disabled(name));
        let mut on: Vec<String> = enabled.map(str::to_owned).collect();
        self.enable_admission_plugins.extend_from_slice(&on);
        self.is_hardened = true;
        if !self.is_disabled("PodSecurity") {
            let has_file = self.admission_control_config_file.is_some();
            let unless =
                if has_file { " unless the admission file has other defaults" } else { "" };
            on.push(format!("Pod Security restricted{unless}"));
        }
        Ok(on)
    }

    pub fn disable_unless_enabled(&mut self, name: &str) {
        if self.enable_admission_plugins.iter().all(|enabled| enabled != name) {
            self.disable_admission_plugins.push(name.to_owned());
        }
    }

    fn is_disabled(&self, name: &str) -> bool {
        self.disable_admission_plugins.iter().any(|disabled| disabled == name)
    }

    pub fn chosen(&self) -> Result<Plugins, Usage> {
        let plugins =
            Plugins::choose(&self.enable_admission_plugins, &self.disable_admission_plugins)
                .map_err(|error| Usage(error.to_string()))?;
        let mut settings =
            if self.is_hardened { Settings::hardened() } else { Settings::default() };
        if let Some(file) = &self.admission_control_config_file {
            settings = settings.amended(file).map_err(|error| {
                Usage(format!("--admission-control-config-file: {:#}", anyhow::Error::from(error)))
            })?;
        }
        if plugins.has(EVENT_LIMIT) != settings.limits_events() && !self.is_disabled(EVENT_LIMIT) {
            return Err(Usage(format!(
                "{EVENT_LIMIT} in --enable-admission-plugins and its limits in \
                 --admission-control-config-file must be given together; add the one that is missing"
            )));
        }
        settings.refuses_privileged = self.allow_privileged == Some(false);
        settings.not_ready_seconds = self.default_not_ready_toleration_seconds;
        settings.unreachable_seconds = self.default_unreachable_toleration_seconds;
        Ok(plugins.with(settings))
    }
}
