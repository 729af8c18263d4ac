//! The parts of encryption at rest that requests and the journal use. The crate `apiserver` has the keys, their
//! rotation, and the layer around the store.

mod cipher;
mod erasure;
mod keyring;

pub use cipher::Cipher;
pub(crate) use erasure::order_erasure;
pub use erasure::{REWRITE_BEGUN, REWRITE_DONE, REWRITE_KEY};
pub use keyring::{Keyring, MARK, is_encrypted};
