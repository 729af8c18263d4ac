//! `kind create cluster`.

use anyhow::{bail, ensure};
use local::choice::parse_name;
use operate::cluster::{Cluster, Merge, OnFailure, Request};
use settings::cluster_file;
use settings::kinds::Kind;
use settings::{Values, key};

use super::arguments::Creation;
use super::command::{Call, context_of};

pub(super) fn run(call: &Call, creation: &Creation) -> anyhow::Result<()> {
    let config = creation.config.as_deref().map(cluster_file::read).transpose()?;
    let mut resolved = config.unwrap_or_default();
    let name =
        parse_name(creation.name.or(resolved.name.as_deref())).map_err(anyhow::Error::msg)?;
    resolved.follow_kind(&name, creation.image.as_deref().filter(|image| !image.is_empty()));
    resolved.record.values = with_real_pods(resolved.record.values)?;
    let cluster = Cluster::new(call.places.named(&name));
    call.warn_if_stopped(&name);
    ensure!(
        call.find(&name)?.is_none(),
        "node(s) already exist for a cluster with the name {name:?}"
    );
    ensure!(
        !cluster.exists(),
        "Coracle has a cluster {name:?} that was not created by kind; choose another --name"
    );
    resolved.prepare(Some(&cluster.local))?;
    resolved.warn();

    call.say(&format!("Creating cluster {name:?} ..."));
    let (context, merge) = (context_of(&name), creation.file.merge());
    let file = match &merge {
        Merge::Into(file) => format!(" --kubeconfig {}", local::quote(&file.to_string_lossy())),
        Merge::Saved | Merge::Usual | Merge::Default | Merge::Never => String::new(),
    };
    let on_failure = if creation.retain { OnFailure::Keep } else { OnFailure::Delete };
    let request =
        Request { flags: resolved.record.values, context: Some(context), merge, on_failure };
    let started = cluster.create(request)?;
    let context = &started.context;
    for line in started.ready.iter().chain(&started.notes) {
        call.say(line);
    }
    call.say(&format!("Set kubectl context to {context:?}"));
    call.say(&format!(
        "You can now use your cluster with:\n\nkubectl cluster-info --context {context}{file}"
    ));
    Ok(())
}

/// With simulated pods, tests that were written for kind would pass for nothing.
fn with_real_pods(mut flags: Values) -> anyhow::Result<Values> {
    match flags.get(key!("runtime")) {
        None | Some("auto") => flags.set(key!("runtime"), Kind::Plain, "containers"),
        Some("containers" | "cri") => {}
        Some(other) => {
            bail!("kind's pods are real; for the runtime {other} use `coracle up -d --config`")
        }
    }
    Ok(flags)
}

#[cfg(test)]
mod tests {
    #[test]
    fn pods_are_never_simulated() {
        for (given, expected) in [
            ("--nodes=2", Some("--nodes=2 --runtime=containers")),
            ("--runtime=auto", Some("--runtime=containers")),
            ("--runtime=cri", Some("--runtime=cri")),
            ("--runtime=hollow", None),
            ("--runtime=none", None),
        ] {
            let read = super::Values::read(
                &settings::Role::Up.command(),
                &[given.to_owned()],
                "/".as_ref(),
            );
            let flags = super::with_real_pods(read.expect(given)).ok();
            assert_eq!(flags.map(|flags| flags.words().join(" ")).as_deref(), expected, "{given}");
        }
    }
}
