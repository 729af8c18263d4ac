//! Logging to standard error, as text or JSON.

use std::fs::File;
use std::io::IsTerminal;
use std::sync::{Arc, OnceLock};

use settings::flags::Format;
use settings::logging::LogOptions;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// The target under which the node's process logs the lines of its data plane.
pub const DATA_PLANE_TARGET: &str = "data_plane";

static FILTER: OnceLock<String> = OnceLock::new();

/// The directives of this process's log, for a process whose lines it takes.
pub fn filter() -> String {
    FILTER.get().cloned().unwrap_or_default()
}

/// Installs the process's log subscriber. Called once.
pub fn start(options: &LogOptions) {
    install(options, None);
}

/// As [`start`], into a file.
pub fn start_into(options: &LogOptions, file: Arc<File>) {
    install(options, Some(file));
}

fn install(options: &LogOptions, file: Option<Arc<File>>) {
    let has_colours = file.is_none() && std::io::stderr().is_terminal();
    let writer = file.map_or_else(|| BoxMakeWriter::new(std::io::stderr), BoxMakeWriter::new);
    // `info` messages of these libraries are of no use to operators.
    let quiet = "openraft=error,h2=warn,hyper=warn,rustls=warn,sled=warn,kube_client=warn";
    let filter = FILTER.get_or_init(|| format!("{quiet},{}", options.log_level));
    let filter = EnvFilter::new(filter);
    // Lines of the data plane have passed the same filter there.
    #[cfg(feature = "node")]
    let filter = {
        let level = filter.max_level_hint().unwrap_or(tracing::Level::TRACE.into());
        let relayed = format!("{DATA_PLANE_TARGET}={level}");
        filter.add_directive(relayed.parse().expect("a target and a level"))
    };
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(writer)
        .with_ansi(has_colours)
        // A closed standard error must not stop a server.
        .log_internal_errors(false);
    #[cfg(feature = "node")]
    let copies = crate::built_in::log::PartLogs;
    #[cfg(not(feature = "node"))]
    let copies = tracing_subscriber::layer::Identity::new();
    match options.log_format {
        Format::Text => builder.with_target(false).finish().with(copies).init(),
        Format::Json => builder.json().flatten_event(true).finish().with(copies).init(),
    }
}
