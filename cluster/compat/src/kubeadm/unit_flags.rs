//! The warning about flags in the unit `kubelet`, where guides for kubeadm have people add them.
//!
//! That unit runs nothing here. Its flags are not taken over, because one that Coracle refuses would stop a host that
//! has run with it so far.

use std::path::{Path, PathBuf};

use base::file::optional;
use operate::service_command::{ServiceCommand, unit_text};
use settings::flags::named_values;
use settings::{Key, Record, Values};

use super::node_files::{EXTRA_FLAGS, FLAGS, unit_files};
use crate::UNIT_DIRECTORIES;

/// The flags in kubeadm's own `10-kubeadm.conf`.
const STOCK_FLAGS: [(&str, &str); 3] = [
    ("bootstrap-kubeconfig", "/etc/kubernetes/bootstrap-kubelet.conf"),
    ("kubeconfig", "/etc/kubernetes/kubelet.conf"),
    ("config", "/var/lib/kubelet/config.yaml"),
];

/// Warns of the unit's flags that `record` lacks, on a host that `init` or `join` has set up for its role.
pub fn warn_of_unit_flags(record: &Record) {
    let [_, overriding, joining] = unit_files(record.role.name());
    if !joining.exists() {
        return;
    }
    let ignored = || {
        let text = unit_text(&UNIT_DIRECTORIES.map(PathBuf::from), "kubelet")?;
        // Our drop-in replaces the command, and so would hide the flags in that.
        let own = std::fs::read_to_string(&overriding)?;
        ignored_flags(&text.replace(&own, ""), &record.values)
    };
    match ignored() {
        Ok(flags) if flags.is_empty() => {}
        Ok(flags) => eprintln!(
            "warning: flags in kubelet.service and its drop-ins, such as 10-kubeadm.conf, have no effect: {}; move \
             them to KUBELET_EXTRA_ARGS in {}",
            flags.join(", "),
            EXTRA_FLAGS[0]
        ),
        Err(error) => eprintln!("warning: cannot check the flags of kubelet.service: {error:#}"),
    }
}

/// The names of the flags, since a value may be a secret.
fn ignored_flags(unit: &str, in_force: &Values) -> anyhow::Result<Vec<String>> {
    let read_unused = |file: &str| {
        if file == FLAGS || EXTRA_FLAGS.contains(&file) {
            return Ok(None);
        }
        Ok(optional(std::fs::read_to_string(Path::new(file)))?)
    };
    let command = ServiceCommand::of_unit(unit, &read_unused)?;
    // Without kubeadm's package, no command names the variables.
    let variables = command.variables.iter().filter(|(name, _)| name.ends_with("_ARGS"));
    let of_variables = variables.flat_map(|(_, value)| value.split_whitespace());
    let words = command.words.iter().skip(1).map(String::as_str).chain(of_variables);
    let mut flags = Vec::new();
    for (name, value) in named_values(words.filter(|word| !word.starts_with('$'))) {
        let is_in_force = STOCK_FLAGS.contains(&(name.as_str(), value.as_str()))
            || in_force.get(Key::unchecked(&name)) == Some(value.as_str());
        let flag = format!("--{name}");
        if !is_in_force && !flags.contains(&flag) {
            flags.push(flag);
        }
    }
    Ok(flags)
}

#[cfg(test)]
mod tests {
    use settings::key;
    use settings::kinds::Kind;

    use super::*;

    #[test]
    fn only_flags_without_an_effect_are_named() -> anyhow::Result<()> {
        let stock = "[Service]\nEnvironment=\"KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml\"\n\
            EnvironmentFile=-/etc/default/kubelet\nExecStart=/usr/bin/kubelet $KUBELET_CONFIG_ARGS $KUBELET_EXTRA_ARGS";
        let mut in_force = Values::default();
        in_force.set(key!("max-pods"), Kind::Plain, 50);
        for (edit, expected) in [
            ("", ""),
            (" --max-pods=50", ""),
            (" --max-pods 60 --fail-swap-on", "--max-pods --fail-swap-on"),
            ("\nEnvironment=\"KUBELET_EXTRA_ARGS=--node-ip=192.0.2.1\"", "--node-ip"),
            ("\nEnvironment=KUBELET_DNS_ARGS=--cluster-domain=a", "--cluster-domain"),
            ("\n# Environment=KUBELET_EXTRA_ARGS=--v=2", ""),
        ] {
            assert_eq!(
                ignored_flags(&format!("{stock}{edit}"), &in_force)?.join(" "),
                expected,
                "{edit}"
            );
        }
        Ok(())
    }
}
