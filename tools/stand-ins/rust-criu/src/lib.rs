//! Stand-in for the crate `rust-criu`: checkpoints of containers, which Coracle does not offer.
//!
//! libcontainer depends on it unconditionally, and the original compiles a protobuf compiler and its
//! runtime. Here [`Criu::new`] refuses, so that a [`Criu`] cannot exist, and its methods, which
//! libcontainer calls, have no body.

use std::os::fd::RawFd;

/// The refusal of every request for a checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CriuError;

impl std::fmt::Display for CriuError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("checkpoints of containers are not supported by this build")
    }
}

impl std::error::Error for CriuError {}

/// How CRIU treats control groups; a field of libcontainer's checkpoint options.
#[derive(Clone, Copy, Debug)]
pub enum CgMode {
    Default,
}

/// A CRIU service. There is none.
pub enum Criu {}

impl Criu {
    pub fn new() -> Result<Self, CriuError> {
        Err(CriuError)
    }

    pub fn get_criu_version(&mut self) -> Result<u32, CriuError> {
        match *self {}
    }

    pub fn dump(&mut self) -> Result<(), CriuError> {
        match *self {}
    }

    pub fn set_page_server(&mut self, _address: String, _port: i32) {
        match *self {}
    }

    pub fn set_external_mount(&mut self, _key: String, _value: String) {
        match *self {}
    }
}

/// Setters of one argument.
macro_rules! setters {
    ($($name:ident: $argument:ty),* $(,)?) => {
        impl Criu {
            $(pub fn $name(&mut self, _: $argument) {
                match *self {}
            })*
        }
    };
}

setters! {
    add_external: String,
    cgroups_mode: CgMode,
    set_empty_net_ns: bool,
    set_ext_unix_sk: bool,
    set_file_locks: bool,
    set_images_dir_fd: RawFd,
    set_leave_running: bool,
    set_link_remap: bool,
    set_log_file: String,
    set_log_level: i32,
    set_manage_cgroups: bool,
    set_orphan_pts_master: bool,
    set_pid: i32,
    set_root: String,
    set_shell_job: bool,
    set_tcp_established: bool,
    set_tcp_skip_in_flight: bool,
    set_work_dir_fd: RawFd,
}

/// The name of a namespace as CRIU's external files are keyed.
pub fn criu_ns_to_key(name: &str) -> String {
    let mut rest = name.chars();
    let first = rest.next().map(|first| first.to_ascii_uppercase());
    format!("extRoot{}NS", first.into_iter().chain(rest).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_is_refused_with_the_reason() {
        let error = Criu::new().err().expect("never there");
        assert!(error.to_string().contains("not supported"));
    }
}
