//! The settings of the journal of changes.

use std::time::Duration;

use apiserver::JournalSettings;
use objects::quantity::Quantity;

use crate::declaration::Declared;
use crate::flags::age;

/// Less would not hold the former value of one large object.
const LEAST_BYTES: u64 = 2 << 20;

#[derive(Clone, Copy, Debug, Declared)]
#[setting(scope = EachNode, topic = Store)]
pub struct History {
    /// Record changes for `coracle history` and `coracle undo` [default: true with the built-in store on disk]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    history: Option<bool>,
    /// Time for which changes and former values are kept
    #[arg(long, value_name = "DURATION", default_value = "7d", value_parser = age)]
    history_max_age: Duration,
    /// Greatest size of the history, after compression
    #[arg(long, value_name = "SIZE", default_value = "128Mi", value_parser = size)]
    history_max_size: u64,
}

fn size(text: &str) -> Result<u64, &'static str> {
    // --memory-budget writes MiB.
    let text = text.strip_suffix('B').filter(|text| text.ends_with('i')).unwrap_or(text);
    let size = Quantity::parse(text).ok().and_then(|size| u64::try_from(size.value()).ok());
    size.filter(|size| *size >= LEAST_BYTES)
        .ok_or("a size of 2Mi or more is expected; --history=false turns the history off")
}

impl History {
    /// `own` has the role's default. A role that records by default lets old records expire when it is turned off.
    pub fn over(self, own: JournalSettings) -> JournalSettings {
        let is_on = self.history.unwrap_or(own.is_on);
        let max_age = (is_on || own.is_on).then_some(self.history_max_age);
        JournalSettings { is_on, max_age, max_bytes: self.history_max_size, ..own }
    }
}
