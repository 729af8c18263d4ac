//! Stand-in for the crate `dunce` in the build script of aws-lc-sys, and the carrier of one setting for that script.
//!
//! By default AWS-LC measures CPU jitter to seed its generator, which costs more than the rest of a test cluster's
//! start. With its switch for that, it uses the kernel's generator and the CPU's. The switch is a variable of the build,
//! which a manifest cannot set, and `cargo install --git` reads no `.cargo/config.toml`. It does read `[patch]`.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

const SWITCH: &str = "AWS_LC_SYS_NO_JITTER_ENTROPY";

/// The original differs from this only on Windows.
pub fn canonicalize(path: impl AsRef<Path>) -> io::Result<PathBuf> {
    fs::canonicalize(path)
}

/// The script reads its variables before it calls this crate.
#[used]
#[cfg_attr(target_vendor = "apple", unsafe(link_section = "__DATA,__mod_init_func"))]
#[cfg_attr(not(target_vendor = "apple"), unsafe(link_section = ".init_array"))]
static BEFORE_MAIN: extern "C" fn() = set_default;

extern "C" fn set_default() {
    if env::var_os(SWITCH).is_none() {
        // SAFETY: a build script has one thread before `main`.
        unsafe { env::set_var(SWITCH, "1") };
    }
}
