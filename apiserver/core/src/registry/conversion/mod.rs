//! Conversion of cached objects for their readers, and of custom objects by a webhook
//! ([design](../../../../../docs/design/apiserver.md#conversion-webhooks)).
//!
//! The store and the cache have each object in the version that it was written in. Requests convert what
//! they read and write, so a webhook that is away fails only those that need it.

mod converter;
mod forms;
mod review;
mod views;

pub use converter::Converter;
pub use forms::{MessageError, Messages};
pub use views::Views;
