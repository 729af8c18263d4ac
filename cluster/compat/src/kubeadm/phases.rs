//! The steps of a command, and the choice among them.

use anyhow::Context;
use local::exit::Usage;

/// Name, summary and work.
pub type Phase<T> = (&'static str, &'static str, fn(&T) -> anyhow::Result<()>);

pub fn help<T>(phases: &[Phase<T>]) -> String {
    phases.iter().fold("Phases:".to_owned(), |text, (name, summary, _)| {
        format!("{text}\n  {name:23}{summary}")
    })
}

/// kubeadm's names for the parts of a phase, separated by blanks. Those of `control-plane` and `upload-config` are
/// refused, since the whole phase would restart or overwrite what the user has not named.
fn sub_phases(phase: &str) -> &'static str {
    match phase {
        "certs" => {
            "ca apiserver apiserver-kubelet-client front-proxy-ca front-proxy-client etcd-ca \
             etcd-server etcd-peer etcd-healthcheck-client apiserver-etcd-client sa"
        }
        "kubeconfig" => "admin super-admin kubelet controller-manager scheduler",
        "control-plane-prepare" => "download-certs certs kubeconfig control-plane",
        "control-plane-join" => "etcd mark-control-plane",
        _ => "",
    }
}

/// Splits `[phase NAME [PART]] REST…`, where at most `others` words remain. A part stands for its whole phase, which
/// can be repeated and keeps what is in order.
pub fn split(words: &[String], others: usize) -> Result<(Option<&str>, &[String]), Usage> {
    let parts = |name: &str| std::iter::once("all").chain(sub_phases(name).split_whitespace());
    let (only, rest) = match words {
        [phase, name, part, rest @ ..]
            if phase == "phase" && parts(name).any(|known| known == part) =>
        {
            (Some(name.as_str()), rest)
        }
        [phase, name, rest @ ..] if phase == "phase" => (Some(name.as_str()), rest),
        _ => (None, words),
    };
    if rest.len() <= others {
        return Ok((only, rest));
    }
    let way_out = match only {
        Some(name) => {
            let known: Vec<&str> = parts(name).collect();
            format!("`phase {name}` takes only {}", known.join(", "))
        }
        None => "one phase runs as `phase NAME`; --help lists them".to_owned(),
    };
    Err(Usage(format!("unexpected argument: {way_out}")))
}

pub fn select<T>(
    all: &[Phase<T>],
    only: Option<&str>,
    skipped: &[&str],
) -> Result<Vec<Phase<T>>, Usage> {
    let names: Vec<&str> = all.iter().map(|(name, ..)| *name).collect();
    if let Some(unknown) = skipped.iter().chain(&only).find(|name| !names.contains(name)) {
        return Err(Usage(format!(
            "there is no phase {unknown:?}, only {}: one process is all components",
            names.join(", ")
        )));
    }
    let is_chosen = |name: &str| only.map_or(!skipped.contains(&name), |only| only == name);
    Ok(all.iter().filter(|(name, ..)| is_chosen(name)).copied().collect())
}

pub fn describe<T>(phases: &[Phase<T>]) {
    phases.iter().for_each(|(name, summary, _)| println!("[dry-run] {name}: {summary}"));
}

pub fn run<T>(phases: &[Phase<T>], state: &T) -> anyhow::Result<()> {
    phases.iter().try_for_each(|(name, summary, work)| {
        println!("[{name}] {summary}");
        work(state).with_context(|| format!("phase {name}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sub_phase_stands_for_its_phase() {
        for (line, others, expected) in [
            ("phase certs apiserver", 0, Ok("certs")),
            ("phase certs all", 0, Ok("certs")),
            ("phase kubeconfig admin", 0, Ok("kubeconfig")),
            ("phase control-plane-prepare certs api:6443", 1, Ok("control-plane-prepare api:6443")),
            ("phase control-plane-prepare api:6443", 1, Ok("control-plane-prepare api:6443")),
            ("phase certs apisever", 0, Err("takes only all, ca, apiserver, ")),
            ("phase upload-config kubelet", 0, Err("takes only all")),
            ("phase control-plane scheduler", 0, Err("takes only all")),
            ("phase cleanup-node certs", 0, Err("takes only all")),
            ("certs", 0, Err("`phase NAME`")),
        ] {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            match (split(&words, others), expected) {
                (Ok((only, rest)), Ok(expected)) => {
                    assert_eq!(format!("{} {}", only.unwrap(), rest.concat()).trim(), expected);
                }
                (Err(refusal), Err(expected)) => assert!(refusal.0.contains(expected), "{line}"),
                _ => panic!("{line}: {expected:?} is expected"),
            }
        }
    }
}
