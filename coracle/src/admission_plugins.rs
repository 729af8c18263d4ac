//! The choice of admission plug-ins, for `up` and `apiserver`.

use apiserver::admission::Plugins;

use crate::exit::Usage;

#[derive(Clone, Debug, Default, clap::Args)]
pub struct AdmissionPlugins {
    /// Admission plug-ins to run besides the default ones
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    enable_admission_plugins: Vec<String>,
    /// Default admission plug-ins to leave out
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    disable_admission_plugins: Vec<String>,
}

impl AdmissionPlugins {
    pub fn chosen(&self) -> Result<Plugins, Usage> {
        Plugins::choose(&self.enable_admission_plugins, &self.disable_admission_plugins)
            .map_err(|error| Usage(error.to_string()))
    }
}
