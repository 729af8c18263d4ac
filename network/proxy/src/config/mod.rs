//! KubeProxyConfiguration and kube-proxy's flags. One table has the fields of both.

mod config_map;
mod document;
mod fields;
mod values;

pub use config_map::ConfigMap;
pub use fields::{FIELDS, Field};
pub use values::{Config, Ipvs, Mode};
