//! `coracle apiserver`, also under the name `kube-apiserver`: the API alone, on an external etcd.

mod run;

use clap::Parser;

pub use self::run::run;
