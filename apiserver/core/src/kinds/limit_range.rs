//! Hooks of LimitRanges: one without a name gets a uid for a name, as upstream.

use objects::fields::{ensure, text};
use serde_json::Value;

use super::{Context, Hooks};

pub struct RangeHooks;

impl Hooks for RangeHooks {
    fn prepare_for_create(&self, range: &mut Value, context: &Context<'_>) {
        if text(range, "metadata.name").is_empty()
            && let Some(metadata) = ensure(range, "metadata")
        {
            metadata.insert("name".to_owned(), context.sources.uid().into());
        }
    }
}
