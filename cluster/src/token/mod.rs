//! `coracle token`: bootstrap tokens, as with `kubeadm token`.

mod arguments;
mod run;
pub mod secret;

pub use arguments::Arguments;
pub use run::run;
pub use secret::Token;
