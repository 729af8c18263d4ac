//! OCI hooks in a container's configuration. Its runtime calls them, except for `poststop`, which the shim calls.

use runtime_contract::Hook;
use serde_json::{Value, json};

const DEFAULT_ENV: &str = "PATH=/usr/sbin:/usr/bin:/sbin:/bin";

/// Without hooks the field stays out, since libcontainer takes another round between its processes for it.
pub(super) fn add(config: &mut Value, hooks: &[Hook]) {
    for hook in hooks {
        let mut entry =
            json!({"path": hook.path.to_string_lossy(), "timeout": hook.timeout_seconds});
        // Never empty: a failed hook is known by them.
        entry["args"] =
            if hook.args.is_empty() { json!([entry["path"]]) } else { json!(hook.args) };
        // Never empty: runc would pass on the container's, whose LD_PRELOAD the host's root then obeys.
        entry["env"] = if hook.env.is_empty() { json!([DEFAULT_ENV]) } else { json!(hook.env) };
        match &mut config["hooks"][hook.stage.name()] {
            Value::Array(stage) => stage.push(entry),
            none => *none = json!([entry]),
        }
    }
}
