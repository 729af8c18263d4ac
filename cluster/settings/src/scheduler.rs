//! The settings of the scheduler.

use local::exit::Usage;
use scheduler::configuration::Configuration;

use crate::declaration::Declared;
use crate::kinds::Input;

#[derive(Clone, Debug, Declared)]
pub struct SchedulerSettings {
    /// A KubeSchedulerConfiguration, with profiles, the weights of plugins and extenders
    #[arg(long, value_name = "FILE")]
    #[setting(scope = EachNode, topic = ControlPlane, file = One("scheduler.configFile"))]
    scheduler_config: Option<Input>,
}

impl SchedulerSettings {
    /// The file, or the defaults.
    pub fn read(&self) -> anyhow::Result<Configuration> {
        let Some(path) = self.scheduler_config.as_deref() else {
            return Ok(Configuration::default());
        };
        let text = base::textfile::read(path)?;
        let decoded = objects::decode::decode(
            objects::decode::Format::Yaml,
            findings::without_last_mark(&text).as_bytes(),
        );
        let refused = |fault: String| Usage(format!("--config {}: {fault}", path.display()));
        let document =
            decoded.map_err(|error| refused(findings::syntax_error(&text, error)))?.object;
        let read = Configuration::from_value(document).map_err(|all| refused(all.to_string()))?;
        if let Some(warning) = read.ignored.warning() {
            tracing::warn!("--config {}: {warning}", path.display());
        }
        Ok(read)
    }
}
