//! `renew`: renews certificates of a cluster.

use std::path::Path;

use anyhow::{Context, bail};
use certs::cluster::{LEAVES, Layout, LeafSpec, Renewal, RenewalOptions, write_renewal_request};

use super::directories::{CERT_DIR, CLUSTER, DATA_DIR, KUBECONFIG_DIR, change, existing};
use super::times::date;
use super::{FORCE, KEY_ALGORITHM, VALIDITY_PERIOD, key_algorithm, lifetime, print_best_effort};
use crate::command::{Call, Command, Group};
use crate::failure::Usage;
use crate::flag::Flag;
use crate::{Effect, KeyAction};

const CSR_ONLY: Flag = Flag::switch("csr-only", "write keys and requests, and renew nothing");
const CSR_DIR: Flag = Flag::text("csr-dir", "where --csr-only writes NAME.key and NAME.csr");

pub(super) const COMMAND: Command = Command {
    name: "renew",
    group: Group::Cluster,
    summary: "Renew one certificate of a cluster, or all",
    usage: &[
        "all|NAME [--data-dir DIR | --cert-dir DIR] [--key-algorithm ALGORITHM]",
        "all|NAME --csr-only --csr-dir DIR",
    ],
    help: "NAME is one that check-expiration lists. The new certificate has a new key and the subject,\n\
           names and usages of the present one. It is renewed whether it is due or not, and a running\n\
           cluster uses it without a restart. CAs are not renewed: see rotate-ca. If a\n\
           CA's key is not here, --csr-only writes requests to be signed there. Of several servers, only\n\
           this one gets new certificates; each renews its own before they expire.\n\n\
           Examples:\n  {name} renew all\n  {name} renew apiserver --cert-dir /etc/kubernetes/pki",
    flags: &[
        CLUSTER,
        DATA_DIR,
        CERT_DIR,
        KUBECONFIG_DIR,
        KEY_ALGORITHM,
        VALIDITY_PERIOD,
        CSR_ONLY,
        CSR_DIR,
        FORCE,
    ],
    run,
};

fn run(call: &Call<'_>) -> anyhow::Result<()> {
    let selection = selected(&call.arguments)?;
    let directory = call.flags.text(CSR_DIR).map(Path::new);
    let csr_only = call.flags.is_on(CSR_ONLY);
    if csr_only && directory.is_none() {
        return Err(Usage::error("--csr-only needs --csr-dir DIR: where the requests go"));
    }
    if !csr_only && directory.is_some() {
        return Err(Usage::error("--csr-dir is for --csr-only"));
    }
    let options = RenewalOptions {
        key_algorithm: key_algorithm(call)?,
        lifetime: lifetime(call, VALIDITY_PERIOD)?,
    };
    let layout = existing(call, Effect::Renews)?;
    match directory {
        Some(directory) => {
            write_requests(&layout, selection, &options, directory, call.flags.is_on(FORCE))
        }
        None => {
            change(call, &layout, KeyAction::Renew, &|layout| renew(layout, selection, &options))
        }
    }
}

/// The selected leaf; none for all.
fn selected(arguments: &[String]) -> anyhow::Result<Option<&'static LeafSpec>> {
    let names = || {
        let names = LEAVES.iter().filter(|spec| !spec.is_kubelets_own()).map(|spec| spec.name);
        names.collect::<Vec<_>>().join(", ")
    };
    match arguments {
        [name] if name == "all" => Ok(None),
        [name] => match LeafSpec::named(name) {
            Some(spec) if !spec.is_kubelets_own() => Ok(Some(spec)),
            Some(spec) => Err(Usage::error(format!("{}: the kubelet itself renews it", spec.name))),
            None => Err(Usage::error(format!(
                "no certificate is called {name:?}: it is all, or one of {}",
                names()
            ))),
        },
        [] => Err(Usage::error(format!("name what to renew: all, or one of {}", names()))),
        _ => Err(Usage::error("only one name is accepted, or all")),
    }
}

fn specs(selection: Option<&'static LeafSpec>) -> impl Iterator<Item = &'static LeafSpec> {
    LEAVES.iter().filter(move |spec| match selection {
        Some(selection) => *spec == selection,
        None => !spec.is_kubelets_own(),
    })
}

fn renew(
    layout: &Layout,
    selection: Option<&'static LeafSpec>,
    options: &RenewalOptions,
) -> anyhow::Result<()> {
    let (mut renewed, mut external) = (0, Vec::new());
    for spec in specs(selection) {
        let done = certs::cluster::renew(layout, spec, options);
        match done.with_context(|| format!("cannot renew {}", spec.name))? {
            Renewal::Renewed(validity) => {
                renewed += 1;
                let until = date(validity.not_after);
                print_best_effort(&format!("{} renewed, valid until {until}", spec.name));
            }
            Renewal::Missing if selection.is_some() => {
                bail!("{} is not there: {}", spec.name, layout.of(spec).display())
            }
            Renewal::Missing if spec.is_optional() => {}
            Renewal::Missing => print_best_effort(&format!("!MISSING! {}", spec.name)),
            Renewal::External => external.push(spec.name),
        }
    }
    if !external.is_empty() {
        bail!(
            "not renewed because the key of their CA is not here: {}. Write requests with \
             --csr-only --csr-dir DIR and have them signed where the key is",
            external.join(", ")
        );
    }
    if renewed == 0 {
        bail!("there is nothing to renew in {}", layout.pki.display());
    }
    Ok(())
}

fn write_requests(
    layout: &Layout,
    selection: Option<&'static LeafSpec>,
    options: &RenewalOptions,
    directory: &Path,
    force: bool,
) -> anyhow::Result<()> {
    let mut written = 0;
    for spec in specs(selection) {
        if let Some(path) = write_renewal_request(layout, spec, options, directory, force)? {
            written += 1;
            print_best_effort(&path.display().to_string());
        }
    }
    if written == 0 {
        bail!("there is nothing to renew in {}", layout.pki.display());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_certificate_names_are_reported() {
        let words =
            |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
        assert_eq!(selected(&words(&["all"])).expect("all").map(|spec| spec.name), None);
        let one = selected(&words(&["etcd-peer"])).expect("one").map(|spec| spec.name);
        assert_eq!(one, Some("etcd-peer"));
        for (arguments, reason) in [
            (&[][..], "name what to renew"),
            (&["ca"], "one of admin.conf, apiserver"),
            (&["kubelet.conf"], "the kubelet itself"),
            (&["apiserver", "etcd-peer"], "only one name"),
        ] {
            let error = selected(&words(arguments)).expect_err(reason).to_string();
            assert!(error.contains(reason), "{error}");
        }
    }
}
