//! Bounds of a write: on the object while it is made, and on what goes to the store
//! ([design](../../../../docs/design/apiserver.md#writes)).

use objects::bounds::{Excess, MAX_BYTES, Size};
use objects::fields::at;
use resources::Status;
use resources::status::Reason;
use serde_json::Value;

/// Checks an object without its `managedFields`. If `old` is beyond a bound, it may stay so, or it
/// could not lose its finalizers.
pub fn check_size(object: &Value, old: Option<&Value>) -> Result<(), Status> {
    let size = Size::of(object);
    if size.check().is_ok() {
        return Ok(());
    }
    let mut before = old.map(Size::of).unwrap_or_default();
    // The client's object has it, the stored one does not.
    if let Some(version) = at(object, "metadata.resourceVersion").filter(|_| old.is_some()) {
        before = before.around(Size::of_member("resourceVersion", version));
    }
    size.check_change(before).map_err(|excess| exceeded("the resulting object", excess))
}

/// Checks the length of an encoded object with its `managedFields`. `before` returns that of the
/// object that it replaces.
pub(super) fn check_length(value: &[u8], before: impl FnOnce() -> usize) -> Result<(), Status> {
    if value.len() <= MAX_BYTES || value.len() <= before() {
        return Ok(());
    }
    Err(exceeded("the resulting object with its managedFields", Excess::Bytes))
}

pub(super) fn too_many_defaults(excess: Excess) -> Status {
    exceeded("the object with the defaults of its definition", excess)
}

/// The refusal of `what`, the subject of a sentence.
pub fn exceeded(what: &str, excess: Excess) -> Status {
    match excess {
        Excess::Depth => Status::bad_request(format!("{what} {excess}; nest it less deeply")),
        Excess::Values | Excess::Bytes => Status::new(
            413,
            Reason::RequestEntityTooLarge,
            format!("Request entity too large: {what} {excess}; make it smaller or split it"),
        ),
    }
}
