//! Runtime handlers: libcontainer, or a program with runc's command line.

use std::collections::BTreeMap;
use std::path::PathBuf;

/// Names that mean an ordinary container, unless they are given a program.
const ORDINARY: [&str; 4] = ["", "coracle", "runc", "crun"];

/// Programs by the name of their handler. The empty name replaces libcontainer as the default.
#[derive(Clone, Debug, Default)]
pub struct Handlers(pub BTreeMap<String, PathBuf>);

impl Handlers {
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        let own = self.0.keys().map(String::as_str).filter(|name| !ORDINARY.contains(name));
        own.chain(ORDINARY)
    }

    /// `None` is libcontainer. An unknown handler may isolate more, so no other takes its place.
    pub(crate) fn program(&self, handler: &str) -> Result<Option<PathBuf>, String> {
        if self.names().any(|name| name == handler) {
            return Ok(self.0.get(handler).or_else(|| self.0.get("")).cloned());
        }
        let names: Vec<&str> = self.names().filter(|name| !name.is_empty()).collect();
        Err(format!("no runtime for {handler:?} is configured: this node has {}", names.join(", ")))
    }
}
