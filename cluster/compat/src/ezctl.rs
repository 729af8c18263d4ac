//! The commands of kubeasz's `ezctl` that have a counterpart in `coracle cluster`.

use std::ffi::OsString;

/// Turns `ezctl backup NAME` into `coracle cluster backup NAME`. The error names the command to use instead.
pub fn translate(mut arguments: Vec<OsString>) -> Result<Vec<OsString>, String> {
    let command = arguments.get(1).map(|word| word.to_string_lossy().into_owned());
    let command = command.unwrap_or_default();
    let instead = |ours| Err(format!("ezctl {command} is not supported; use `coracle {ours}`"));
    match command.as_str() {
        "destroy" => arguments[1] = "delete".into(),
        "new" | "setup" | "start-aio" => return instead("cluster create"),
        "checkout" => return instead("cluster start NAME --merge-kubeconfig"),
        "upgrade" => return instead("upgrade apply"),
        "add-etcd" | "add-master" => return instead("server --server URL"),
        "del-etcd" | "del-master" => return instead("server rm"),
        "add-node" => return instead("agent"),
        _ => {}
    }
    arguments.splice(..1, ["coracle".into(), "cluster".into()]);
    Ok(arguments)
}
