//! Reading of a KubeProxyConfiguration.

use findings::{Findings, Unread, as_flag, syntax_error};
use serde_json::Value;

use super::{Config, FIELDS, Mode};

const HEAD: [(&str, &str); 2] =
    [("apiVersion", "kubeproxy.config.k8s.io/v1alpha1"), ("kind", "KubeProxyConfiguration")];

const BY_RANGE: &str = "pods are told by their range, which clusterCIDR names";

/// kube-proxy's other fields. The file that kubeadm writes has zeros for the defaults.
const UNREAD: &[Unread] = &[
    // It only tells kube-proxy the node's address; nodePortAddresses limits the addresses that serve.
    Unread::tuning("bindAddress", "0.0.0.0 ::"),
    Unread::tuning("bindAddressHardFail", "false"),
    Unread::tuning("clientConnection.acceptContentTypes", ""),
    Unread::tuning("clientConnection.burst", "10 0"),
    Unread::tuning(
        "clientConnection.contentType",
        "application/vnd.kubernetes.protobuf application/json",
    ),
    Unread::tuning("clientConnection.qps", "5 0"),
    Unread::tuning("configSyncPeriod", "15m"),
    Unread::behaviour("detectLocal.bridgeInterface", "", BY_RANGE),
    Unread::behaviour("detectLocal.interfaceNamePrefix", "", BY_RANGE),
    Unread::tuning("enableProfiling", "false"),
    Unread::tuning("logging.flushFrequency", "5s 0 5000000000"),
    Unread::behaviour("logging.format", "text", "--log-format chooses the format"),
    Unread::tuning("logging.options.json.infoBufferSize", "0"),
    Unread::tuning("logging.options.json.splitStream", "false"),
    Unread::tuning("logging.options.text.infoBufferSize", "0"),
    Unread::tuning("logging.options.text.splitStream", "false"),
    Unread::tuning("logging.verbosity", "0 1 2"),
    Unread::tuning("logging.vmodule", ""),
    Unread::tuning("oomScoreAdj", "-999 0"),
    Unread::tuning("portRange", ""),
    Unread::tuning("showHiddenMetricsForVersion", ""),
    Unread::tuning("udpIdleTimeout", "250ms"),
    Unread::tuning("windowsRunAsService", "false"),
    Unread::tuning("winkernel.enableDSR", "false"),
    Unread::tuning("winkernel.forwardHealthCheckVip", "false"),
    Unread::tuning("winkernel.networkName", ""),
    Unread::tuning("winkernel.rootHnsEndpointName", ""),
    Unread::tuning("winkernel.sourceVip", ""),
];

/// Fields for a process of its own: a node has its name and its way to the API already.
const OF_PROCESS: [Unread; 2] = [
    Unread::tuning("clientConnection.kubeconfig", "/var/lib/kube-proxy/kubeconfig.conf"),
    Unread::behaviour("hostnameOverride", "", "all nodes read this document"),
];

impl Config {
    /// Sets the fields that a document has, in YAML or JSON.
    pub fn with_document(self, text: &str, findings: &mut Findings) -> Self {
        self.with_text(text, &[], findings)
    }

    /// The configuration of the proxies within nodes, from the text in their ConfigMap.
    pub fn of_nodes(text: &str, findings: &mut Findings) -> Self {
        Self::default().with_text(text, &OF_PROCESS, findings)
    }

    fn with_text(mut self, text: &str, unread: &[Unread], findings: &mut Findings) -> Self {
        let decoded = objects::decode::decode_first(text.as_bytes());
        let decoded = decoded.map_err(|error| syntax_error(text, error));
        let Some((decoded, _)) = findings.check("", decoded) else { return self };
        let mut document = decoded.object;
        if let Some((field, value)) = HEAD.iter().find(|(field, value)| document[field] != *value) {
            findings.refuse(field, format!("{value} is expected"));
            return self;
        }
        findings.take_unread(&mut document, unread);
        findings.take_unread(&mut document, UNREAD);
        // First, because it decides which sections count.
        self.read("mode", &document["mode"], findings);
        for (name, value) in document.as_object().into_iter().flatten() {
            match name.as_str() {
                "apiVersion" | "kind" | "metadata" | "mode" => {}
                "featureGates" => findings.feature_gates(name, &as_flag(value)),
                _ => self.read(name, value, findings),
            }
        }
        self
    }

    fn read(&mut self, path: &str, value: &Value, findings: &mut Findings) {
        match value {
            Value::Null => {}
            Value::Object(fields) => {
                for (name, one) in fields {
                    self.read(&format!("{path}.{name}"), one, findings);
                }
            }
            value => self.set(path, &as_flag(value), findings),
        }
    }

    fn set(&mut self, path: &str, value: &str, findings: &mut Findings) {
        let (section, name) = path.split_once('.').unwrap_or((path, ""));
        let of_mode = section.parse::<Mode>().ok();
        let is_shared = |known: &str| of_mode.is_some() && known.strip_prefix("*.") == Some(name);
        let Some(field) = FIELDS.iter().find(|one| one.path == path || is_shared(one.path)) else {
            let known = FIELDS.iter().map(|one| one.path).chain(UNREAD.iter().map(|one| one.path));
            return findings.unknown(path, known);
        };
        if value.is_empty() || value == "0s" {
            return; // Go's zero values stand for the default.
        }
        // As in kube-proxy, the mode ipvs takes its masquerading from the section iptables.
        let own = match self.mode {
            Mode::Ipvs if name.starts_with("masquerade") => Mode::Iptables,
            mode => mode,
        };
        let mut only_checked = Self::default();
        let applies = !is_shared(field.path) || of_mode == Some(own);
        if let Err(advice) = (field.set)(if applies { self } else { &mut only_checked }, value) {
            findings.refuse(path, format!("invalid value {value:?}: {advice}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn document(fields: &str) -> String {
        HEAD.map(|(field, value)| format!("{field}: {value}\n")).concat() + fields
    }

    /// The configuration of a document that gets no warning.
    fn read(fields: &str) -> Result<Config, findings::Refusals> {
        let mut findings = Findings::default();
        let config = Config::default().with_document(&document(fields), &mut findings);
        assert_eq!(findings.finish()?.warning(), None);
        Ok(config)
    }

    #[test]
    fn upstreams_defaults_pass_silently() {
        let defaults = "clientConnection: {burst: 10, contentType: application/vnd.kubernetes.protobuf, qps: 5}\n\
                        configSyncPeriod: 15m0s\noomScoreAdj: -999\nlogging: {flushFrequency: 5s, format: text}";
        assert_eq!(read(defaults).unwrap(), Config::default());
    }

    #[test]
    fn nodes_follow_kubeadms_document_and_list_its_tuning() {
        let text = "mode: ipvs\nclientConnection: {kubeconfig: /var/lib/kube-proxy/kubeconfig.conf, qps: 9}";
        let mut findings = Findings::default();
        let config = Config::of_nodes(&document(text), &mut findings);
        assert_eq!(config, Config { mode: Mode::Ipvs, ..Config::default() });
        let warning = findings.finish().unwrap().warning().unwrap();
        assert!(warning.ends_with("here: clientConnection.qps"), "{warning}");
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
            ("detectLocal: {bridgeInterface: a}", "detectLocal.bridgeInterface: pods"),
            ("mod: ipvs", "mod: unknown field; write mode"),
            ("Mode: ipvs\nfeatureGates: {A: true}\nclusterCIDR: x", "3 settings are refused"),
        ] {
            let error = read(fields).unwrap_err().to_string();
            assert!(error.starts_with(message), "{error}");
        }
        let mut findings = Findings::default();
        Config::of_nodes("mode: ipvs", &mut findings);
        assert!(findings.finish().unwrap_err().to_string().starts_with("apiVersion: "));
    }
}
