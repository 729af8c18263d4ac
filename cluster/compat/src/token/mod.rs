//! `coracle token`: bootstrap tokens, as with `kubeadm token`.

mod arguments;
mod run;

pub use self::arguments::Arguments;
pub use self::run::run;
