//! The settings of the log.

use tracing_subscriber::EnvFilter;

use crate::declaration::Declared;
use crate::flags::Format;

#[derive(Debug, Declared)]
#[setting(scope = EachNode, topic = Logging)]
pub struct LogOptions {
    /// Format of the log on standard error
    #[arg(long, global = true, default_value = "text", env = "CORACLE_LOG_FORMAT")]
    pub log_format: Format,
    /// Minimum log level: error, warn, info, debug or trace; or directives such as
    /// `info,apiserver=debug`
    #[arg(
        long,
        global = true,
        value_name = "LEVEL",
        default_value = "info",
        env = "CORACLE_LOG_LEVEL",
        value_parser = parse_level
    )]
    pub log_level: String,
}

fn parse_level(text: &str) -> Result<String, String> {
    EnvFilter::try_new(text)
        .map(|_| text.to_owned())
        .map_err(|error| format!("{error}; use error, warn, info, debug or trace"))
}
