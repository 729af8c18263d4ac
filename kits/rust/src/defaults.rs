//! The environment of the process while clusters run: `Client::try_default` must not find the developer's own cluster,
//! nor that of the pod in which the tests run.

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

const KUBECONFIG: &str = "KUBECONFIG";
const SERVICE_HOST: &str = "KUBERNETES_SERVICE_HOST";

struct State {
    running: Vec<PathBuf>,
    before: Vec<(&'static str, OsString)>,
}

static STATE: Mutex<State> = Mutex::new(State { running: Vec::new(), before: Vec::new() });

/// Adding a variable moves the C library's table under the readers of other threads, so that is done before `main`.
#[used]
#[cfg_attr(target_vendor = "apple", unsafe(link_section = "__DATA,__mod_init_func"))]
#[cfg_attr(not(target_vendor = "apple"), unsafe(link_section = ".init_array"))]
static RESERVE: extern "C" fn() = {
    extern "C" fn reserve() {
        if env::var_os(KUBECONFIG).is_none() {
            let usual = env::home_dir().unwrap_or_default().join(".kube/config");
            // SAFETY: There is one thread before `main`.
            unsafe { env::set_var(KUBECONFIG, usual) };
        }
    }
    reserve
};

/// A cluster's part in the default, until it is dropped.
#[derive(Debug)]
pub struct Default(PathBuf);

impl Default {
    pub fn enter(kubeconfig: &Path) -> Self {
        change(|running| running.push(kubeconfig.to_owned()));
        Self(kubeconfig.to_owned())
    }
}

impl Drop for Default {
    fn drop(&mut self) {
        change(|running| running.retain(|other| *other != self.0));
    }
}

fn change(edit: impl FnOnce(&mut Vec<PathBuf>)) {
    let mut state = STATE.lock().unwrap_or_else(PoisonError::into_inner);
    if state.running.is_empty() {
        let found = |name| Some((name, env::var_os(name)?));
        state.before = [KUBECONFIG, SERVICE_HOST].into_iter().filter_map(found).collect();
    }
    edit(&mut state.running);
    for (name, before) in &state.before {
        let value = match (*name, state.running.as_slice()) {
            (_, []) => before.as_os_str(),
            (KUBECONFIG, [only]) => only.as_os_str(),
            // Of several clusters, nobody can tell which is the caller's.
            (KUBECONFIG, _) => "/dev/null".as_ref(),
            _ => "".as_ref(),
        };
        // SAFETY: Rust's readers take a lock. The variable exists, so for those in C, glibc swaps one pointer and frees nothing.
        unsafe { env::set_var(name, value) };
    }
}
