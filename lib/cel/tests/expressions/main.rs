//! Tests of whole expressions through the public interface.

mod errors;
mod library;
mod properties;
