//! The Corefile and its files, from the ConfigMaps `coredns` and `coredns-custom`. Pure.

use std::collections::BTreeMap;

use super::objects::{COREFILE, CUSTOM_NAME, KEY};
use crate::files::{CUSTOM, NODE_HOSTS};

#[derive(Default, PartialEq)]
pub struct Configuration {
    pub corefile: String,
    pub files: BTreeMap<String, String>,
    /// Settings that have no effect.
    pub warnings: Vec<String>,
}

impl Configuration {
    pub fn new(main: &BTreeMap<String, String>, custom: &BTreeMap<String, String>) -> Self {
        let given = main.get(KEY).map_or("", String::as_str);
        // The default of earlier releases, which nobody has edited, gets the imports too.
        let is_default =
            given.lines().eq(COREFILE.lines().filter(|line| !line.contains("import ")));
        let corefile = if is_default { COREFILE } else { given }.to_owned();
        let (mut files, mut warnings) = (main.clone(), Vec::new());
        files.extend(custom.iter().map(|(key, text)| (format!("{CUSTOM}{key}"), text.clone())));
        for ending in [".override", ".server"] {
            let is_imported =
                |line: &str| line.trim().starts_with("import") && line.contains(ending);
            if custom.keys().any(|key| key.ends_with(ending)) && !corefile.lines().any(is_imported)
            {
                warnings.push(format!(
                    "the keys *{ending} of {CUSTOM_NAME} are not used: add `import /etc/coredns/{CUSTOM}*{ending}` to the {KEY}"
                ));
            }
        }
        if corefile.contains(NODE_HOSTS) && !files.contains_key(NODE_HOSTS) {
            files.insert(NODE_HOSTS.to_owned(), String::new());
            warnings.push(format!("there is no key {NODE_HOSTS}, so it counts as empty"));
        }
        Self { corefile, files, warnings }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn custom_keys_are_imported_or_warned_of() {
        let former = COREFILE.lines().filter(|line| !line.contains("import "));
        let former = former.collect::<Vec<_>>().join("\n");
        let custom = BTreeMap::from([("a.server".to_owned(), "a { log }".to_owned())]);
        for (corefile, in_force, warning) in [
            (COREFILE, COREFILE, None),
            (former.as_str(), COREFILE, None),
            (". { log }", ". { log }", Some("*.server of coredns-custom are not used")),
        ] {
            let main = BTreeMap::from([(KEY.to_owned(), corefile.to_owned())]);
            let found = Configuration::new(&main, &custom);
            assert_eq!(found.corefile, in_force);
            assert_eq!(found.files["custom/a.server"], "a { log }");
            assert_eq!(found.warnings.len(), warning.iter().len());
            assert!(warning.is_none_or(|warning| found.warnings[0].contains(warning)));
        }
    }
}
