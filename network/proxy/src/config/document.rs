//! Reading of a KubeProxyConfiguration.

use serde_json::Value;

use super::{Config, FIELDS, Mode};

const HEAD: [(&str, &str); 2] =
    [("apiVersion", "kubeproxy.config.k8s.io/v1alpha1"), ("kind", "KubeProxyConfiguration")];

/// kube-proxy's other fields and sections. They pass if they are zero or have the value beside them, as in
/// the file that kubeadm writes.
const UNSUPPORTED: [(&str, &str); 13] = [
    ("bindAddress", "0.0.0.0"),
    ("bindAddressHardFail", ""),
    ("clientConnection", ""),
    ("configSyncPeriod", ""),
    ("detectLocal", ""),
    ("enableProfiling", ""),
    ("featureGates", ""),
    ("logging", "text"),
    ("oomScoreAdj", ""),
    ("portRange", ""),
    ("showHiddenMetricsForVersion", ""),
    ("windowsRunAsService", ""),
    ("winkernel", ""),
];

#[derive(Debug, thiserror::Error)]
pub enum Invalid {
    #[error("{0}")]
    Syntax(objects::decode::DecodeError),
    #[error("{0} must be {1}")]
    Head(&'static str, &'static str),
    #[error("{path}: invalid value {value:?}: {advice}")]
    Value { path: String, value: String, advice: &'static str },
    #[error("{0} is not supported: remove it")]
    Unsupported(String),
    #[error("{0:?} is not a field of KubeProxyConfiguration")]
    Unknown(String),
}

impl Config {
    /// Sets the fields that a document has, in YAML or JSON.
    pub fn with_document(mut self, text: &str) -> Result<Self, Invalid> {
        let decoded = objects::decode::decode_first(text.as_bytes()).map_err(Invalid::Syntax)?;
        let document = decoded.0.object;
        if let Some((field, value)) = HEAD.iter().find(|(field, value)| document[field] != *value) {
            return Err(Invalid::Head(field, value));
        }
        // First, because it decides which sections count.
        self.read("mode", &document["mode"])?;
        for (name, value) in document.as_object().into_iter().flatten() {
            if HEAD.iter().all(|(field, _)| field != name) {
                self.read(name, value)?;
            }
        }
        Ok(self)
    }

    fn read(&mut self, path: &str, value: &Value) -> Result<(), Invalid> {
        let plain = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        match value {
            Value::Null => Ok(()),
            Value::Object(fields) => {
                fields.iter().try_for_each(|(name, one)| self.read(&format!("{path}.{name}"), one))
            }
            Value::Array(all) => {
                self.set(path, all.iter().map(plain).collect::<Vec<_>>().join(","))
            }
            value => self.set(path, plain(value)),
        }
    }

    fn set(&mut self, path: &str, value: String) -> Result<(), Invalid> {
        let (section, name) = path.split_once('.').unwrap_or((path, ""));
        let of_mode = section.parse::<Mode>().ok();
        let is_shared = |known: &str| of_mode.is_some() && known.strip_prefix("*.") == Some(name);
        let Some(field) = FIELDS.iter().find(|one| one.path == path || is_shared(one.path)) else {
            return match UNSUPPORTED.iter().find(|(known, _)| *known == section) {
                Some((_, usual)) if ["", "0", "0s", "false", usual].contains(&&*value) => Ok(()),
                Some(_) => Err(Invalid::Unsupported(path.to_owned())),
                None => Err(Invalid::Unknown(path.to_owned())),
            };
        };
        if value.is_empty() || value == "0s" {
            return Ok(()); // Go's zero values stand for the default.
        }
        // As in kube-proxy, the mode ipvs takes its masquerading from the section iptables.
        let own = match self.mode {
            Mode::Ipvs if name.starts_with("masquerade") => Mode::Iptables,
            mode => mode,
        };
        let mut only_checked = Self::default();
        let applies = !is_shared(field.path) || of_mode == Some(own);
        (field.set)(if applies { self } else { &mut only_checked }, &value)
            .map_err(|advice| Invalid::Value { path: path.to_owned(), value, advice })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(fields: &str) -> Result<Config, Invalid> {
        let head = HEAD.map(|(field, value)| format!("{field}: {value}\n")).concat();
        Config::default().with_document(&(head + fields))
    }

    #[test]
    fn zero_values_are_defaults() {
        let zeros = "bindAddress: 0.0.0.0\nmode: ''\noomScoreAdj: null\nclientConnection: {qps: 0}\n\
                     nftables: {syncPeriod: 0s, masqueradeAll: false}\nwinkernel: {enableDSR: false}";
        assert_eq!(read(zeros).unwrap(), Config::default());
    }

    #[test]
    fn the_mode_selects_its_section() {
        let sections = "iptables: {masqueradeBit: 3, syncPeriod: 1m30s}\nipvs: {syncPeriod: 5s}";
        for (mode, bit, period) in [("nftables", 14, 30), ("iptables", 3, 90), ("ipvs", 3, 5)] {
            let config = read(&format!("{sections}\nmode: {mode}")).unwrap();
            assert_eq!((config.masquerade_bit, config.sync_period.as_secs()), (bit, period));
        }
    }

    #[test]
    fn a_fault_names_its_field() {
        for (fields, message) in [
            ("mode: ebpf", "mode: invalid value \"ebpf\": use nftables,"),
            ("iptables: {masqueradeBit: 32}", "iptables.masqueradeBit: invalid value"),
            ("ipvs: {scheduler: x}", "ipvs.scheduler: invalid value"),
            ("ipvs: {syncPeriod: -1s}", "ipvs.syncPeriod: invalid value"),
            ("nodePortAddresses: [10.0.0.0/8, x]", "nodePortAddresses: invalid value"),
            ("enableProfiling: true", "enableProfiling is not supported"),
            ("mod: ipvs", "\"mod\" is not a field"),
        ] {
            let error = read(fields).unwrap_err().to_string();
            assert!(error.starts_with(message), "{error}");
        }
        assert!(matches!(Config::default().with_document("mode: ipvs"), Err(Invalid::Head(..))));
    }
}
