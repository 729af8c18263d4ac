//! `pods/eviction`: the delete that kubectl drain and the node controller use.

use objects::fields::{at, text};
use resources::Status;
use serde_json::Value;

use crate::registry::{DeleteOptions, WriteOptions, delete_options};
use crate::request::Query;

/// Delete options of an Eviction. A dry run is requested in the Eviction or in the query, which else
/// has the options of a create.
pub fn eviction_options(
    eviction: &Value,
    pod: &str,
    options: &WriteOptions,
) -> Result<DeleteOptions, Status> {
    let name = text(eviction, "metadata.name");
    if !name.is_empty() && name != pod {
        return Err(Status::bad_request("name in URL does not match name in Eviction object"));
    }
    let mut delete = match at(eviction, "deleteOptions") {
        Some(options) => delete_options(&Query::default(), Some(options))?,
        None => DeleteOptions::default(),
    };
    delete.dry_run |= options.dry_run;
    Ok(delete)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_eviction_carries_delete_options() {
        let eviction =
            json!({"metadata": {"name": "p"}, "deleteOptions": {"gracePeriodSeconds": 3}});
        let wet = WriteOptions::default();
        let options = eviction_options(&eviction, "p", &wet).unwrap();
        assert_eq!((options.grace_period_seconds, options.dry_run), (Some(3), false));
        assert_eq!(eviction_options(&eviction, "q", &wet).unwrap_err().code, 400);
        let dry = WriteOptions { dry_run: true, ..wet };
        assert!(eviction_options(&eviction, "p", &dry).unwrap().dry_run);
    }
}
