//! `coracle proxy`, also under the name `kube-proxy`: the service proxy alone.

mod options;
mod run;

pub use self::options::Options;
pub use self::run::run;
