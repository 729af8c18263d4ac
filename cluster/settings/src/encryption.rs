//! The cases in which Secrets stay encrypted although the switch is off.

use std::path::Path;

use local::data_dir::Entry;

use crate::{Record, key};

/// The file in `pki/` with the key that `--encrypt-secrets` generates.
pub(crate) const OWN_ENCRYPTION: &str = "encryption.yaml";

impl Record {
    /// A warning, if `--encrypt-secrets=false` cannot take effect in `data_dir`.
    pub fn lasting_encryption(&self, data_dir: Option<&Path>) -> Option<&'static str> {
        if !self.values.is_off(key!("encrypt-secrets")) {
            return None;
        }
        if self.values.get(key!("hardened")) == Some("true") {
            return Some("--encrypt-secrets=false has no effect: --hardened encrypts Secrets");
        }
        let has_key = Entry::Pki.at(data_dir?).join(OWN_ENCRYPTION).exists();
        has_key.then_some(
            "--encrypt-secrets=false has no effect: the cluster goes on using its key in pki/encryption.yaml",
        )
    }
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use super::*;

    #[test]
    fn a_false_switch_is_reported_when_a_preset_or_a_key_overrides_it() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = directory.path();
        let warning = |line: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let record = Record::unresolved(&words, path).expect("known flags");
            record.lasting_encryption(Some(path)).unwrap_or_default()
        };
        assert_eq!(warning("up --encrypt-secrets=false"), "");
        assert!(warning("up --hardened --encrypt-secrets=false").contains("--hardened"));

        std::fs::create_dir(Entry::Pki.at(path))?;
        std::fs::write(Entry::Pki.at(path).join(OWN_ENCRYPTION), "")?;
        assert_eq!(warning("up"), "");
        assert!(warning("up --encrypt-secrets=false").contains("its key"));
        Ok(())
    }
}
