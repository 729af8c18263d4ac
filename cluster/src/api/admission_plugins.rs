//! The choice of admission plug-ins, for `up` and `apiserver`.

use std::path::PathBuf;

use apiserver::admission::{Plugins, Settings};

use crate::exit::Usage;

#[derive(Clone, Debug, Default, clap::Args)]
pub struct AdmissionPlugins {
    /// Admission plug-ins to run besides the default ones
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    enable_admission_plugins: Vec<String>,
    /// Default admission plug-ins to leave out
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    disable_admission_plugins: Vec<String>,
    /// AdmissionConfiguration: defaults and exemptions of PodSecurity, credentials for webhooks
    #[arg(long, value_name = "FILE")]
    admission_control_config_file: Option<PathBuf>,
}

impl AdmissionPlugins {
    pub fn chosen(&self) -> Result<Plugins, Usage> {
        let settings =
            self.admission_control_config_file.as_deref().map(Settings::read).transpose();
        let settings = settings.map_err(|error| {
            Usage(format!("--admission-control-config-file: {:#}", anyhow::Error::from(error)))
        })?;
        Plugins::choose(&self.enable_admission_plugins, &self.disable_admission_plugins)
            .map(|plugins| plugins.with(settings.unwrap_or_default()))
            .map_err(|error| Usage(error.to_string()))
    }
}
