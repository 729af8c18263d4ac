//! The kubelet's flags in files of variables, as kubeadm's `kubeadm-flags.env` and `/etc/default/kubelet`.

use std::collections::BTreeMap;
use std::path::Path;

use local::exit::Usage;

use super::flags::Flags;
use super::parts::Part;
use super::sources::Resolved;
use crate::Key;
use crate::flags::{assignments, named_values};

/// Field, name and value.
pub type KubeletArguments = Vec<(String, String, String)>;

/// Adds the flags in a file's variables `KUBELET_*_ARGS`. A later one wins, but labels add up.
pub fn add_kubelet_arguments(
    all: &mut KubeletArguments,
    file: &str,
    mut variables: BTreeMap<String, String>,
) {
    variables.retain(|name, _| name.starts_with("KUBELET_") && name.ends_with("_ARGS"));
    // Extra arguments come last.
    for (name, value) in
        named_values(variables.values().rev().flat_map(|value| value.split_whitespace()))
    {
        all.retain(|(_, other, _)| *other != name || name == "node-labels");
        all.push((format!("{file}: --{name}"), name, value));
    }
}

impl Resolved {
    /// A later file wins, and a missing one is empty. People edit these files and expect an effect, so a value that
    /// a flag of the process would override is refused.
    pub(super) fn add_kubelet_env(&mut self, files: &[String]) -> Result<(), Usage> {
        let mut all = KubeletArguments::new();
        for file in files.iter().filter(|file| Path::new(file).exists()) {
            let text = base::textfile::read(Path::new(file));
            let text = text.map_err(|error| Usage(base::error::chain(&error)))?;
            add_kubelet_arguments(&mut all, file, assignments(&text));
        }
        self.add_below("", Path::new("/"), |flags: &mut Flags| {
            for (field, name, value) in &all {
                let is_added = name == "node-labels" || name == "register-with-taints";
                match flags.value(Key::unchecked(name)).filter(|own| own != value && !is_added).map(str::to_owned) {
                    Some(own) => flags.findings.refuse(
                        field,
                        format!("the service was set up with {own}; give that value, or set the host up again"),
                    ),
                    None => flags.add_argument(field, Part::Kubelet, name, value),
                }
            }
        })
    }
}
