//! `coracle apiserver`, also under the name `kube-apiserver`: the API alone, on an external etcd.

mod run;

pub use self::run::run;
