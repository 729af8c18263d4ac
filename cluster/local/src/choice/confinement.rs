//! The rule for commands inside `coracle run` and `coracle envtest`: they reach the test cluster through `KUBECONFIG`, and
//! any other cluster only if their own arguments name it. A rehearsal thus cannot fall back to the real thing.

use anyhow::ensure;

use super::flags::{CLUSTER_VARIABLE, DATA_DIR_VARIABLE, variable};

/// Set for the user's command, and inherited by all that it starts.
pub const VARIABLE: &str = "CORACLE_CONFINED";

/// Variables that choose a cluster in the place of an argument.
const CHOOSING_VARIABLES: [&str; 5] =
    [CLUSTER_VARIABLE, DATA_DIR_VARIABLE, "ETCDCTL_ENDPOINTS", "KIND_CLUSTER_NAME", "K3S_DATA_DIR"];

/// Removes the variables that choose a cluster from a confined process. `run` cannot do that for it, because a script
/// or a Makefile between the two may set them again.
///
/// # Safety
///
/// The process must have no other thread.
pub unsafe fn clear_variables() {
    if variable(VARIABLE).is_none() {
        return;
    }
    for name in CHOOSING_VARIABLES {
        // SAFETY: the caller has no other thread.
        unsafe { std::env::remove_var(name) };
    }
}

/// Refuses a confined command that is about to take a default cluster. `arguments` are those that would name one.
pub fn refuse_default(arguments: &str) -> anyhow::Result<()> {
    ensure!(
        variable(VARIABLE).is_none(),
        "this command does not work on a test cluster, and inside `coracle run` and `coracle envtest` no default \
         or variable chooses another one; name it with {arguments}"
    );
    Ok(())
}
