//! `coracle token`: bootstrap tokens, as with `kubeadm token`.

mod arguments;
mod run;
mod secret;

pub use arguments::Arguments;
pub use run::run;
