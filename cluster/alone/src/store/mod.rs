//! `coracle store`, also under the name `etcd`: the process of one member with the settings of [`store_flags`].

mod bind;
mod data_dir;
mod from_etcd;
mod member;
mod peer_address;
mod run;
pub mod salvage;
mod tls;

pub use store_flags::completion::command;
pub use store_flags::settings::ProgramName;

pub use self::run::run;
