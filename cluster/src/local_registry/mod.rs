//! The built-in image registry of `coracle up --registry`.

mod options;

pub use self::options::LocalRegistryOptions;
