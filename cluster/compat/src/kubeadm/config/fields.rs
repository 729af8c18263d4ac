//! The fields of v1beta4: their types, and which of them can be honoured.

use findings::{Findings, Unread, as_flag};
use objects::fields::text;
use serde_json::{Value, json};

use super::migrate::COMPONENTS;
use super::{CLIENT_CA_FILE, values};

#[derive(Clone, Copy)]
enum Field {
    Object(Fields),
    List(&'static Field),
    Switch,
    Port,
    Text(fn(&str) -> Result<(), String>),
    /// A setting of something that does not happen here, such as pulling images, with kubeadm's default.
    Moot(&'static str),
    Refused(&'static str),
}

use Field::{List, Moot, Object, Port, Refused, Switch, Text};

type Fields = &'static [(&'static str, Field)];

const TEXT: Field = Text(|_| Ok(()));
const TEXTS: Field = List(&TEXT);
const DURATION: Field = Text(values::duration);
const TOKEN: Field = Text(values::token);
const KEY: Field = Text(values::certificate_key);
const FILE: Field = Text(values::absolute_path);
const IMAGE: Field = Moot("");
const NO_PODS: Field = Refused("the control plane is one process, not static pods");
const FLAGS: Field = List(&Object(&[("name", TEXT), ("value", TEXT)]));
/// The server reads the host's files, so flags must name those.
const VOLUMES: Field = Moot("");
const COMPONENT: Field =
    Object(&[("extraArgs", FLAGS), ("extraEnvs", NO_PODS), ("extraVolumes", VOLUMES)]);
const ENDPOINT: Field = Object(&[("advertiseAddress", Text(values::address)), ("bindPort", Port)]);
const OWN_STORE: Field = Refused("the built-in store has no such setting; use etcd.external");

const REGISTRATION: Field = Object(&[
    ("criSocket", TEXT),
    ("ignorePreflightErrors", TEXTS),
    ("imagePullPolicy", Moot("IfNotPresent")),
    ("imagePullSerial", Moot("true")),
    ("kubeletExtraArgs", FLAGS),
    ("name", Text(values::node_name)),
    (
        "taints",
        List(&Object(&[("effect", TEXT), ("key", Text(values::label_key)), ("value", TEXT)])),
    ),
]);

const TIMEOUTS: Field = Object(&[
    ("controlPlaneComponentHealthCheck", DURATION),
    ("discovery", DURATION),
    ("etcdAPICall", Moot("2m")),
    ("kubeletHealthCheck", Moot("4m")),
    ("kubernetesAPICall", DURATION),
    ("tlsBootstrap", DURATION),
    ("upgradeManifests", Moot("5m")),
]);

const BOOTSTRAP_TOKEN: Field = Object(&[
    ("description", TEXT),
    ("expires", Text(values::time)),
    ("groups", List(&Text(values::group))),
    ("token", TOKEN),
    ("ttl", DURATION),
    ("usages", List(&Text(values::usage))),
]);

const INIT: Fields = &[
    ("bootstrapTokens", List(&BOOTSTRAP_TOKEN)),
    ("certificateKey", KEY),
    ("dryRun", Switch),
    ("localAPIEndpoint", ENDPOINT),
    ("nodeRegistration", REGISTRATION),
    ("patches", NO_PODS),
    ("skipPhases", TEXTS),
    ("timeouts", TIMEOUTS),
];

const BY_TOKEN: Field = Object(&[
    ("apiServerEndpoint", Text(values::endpoint)),
    ("caCertHashes", List(&Text(values::hash))),
    ("token", TOKEN),
    ("unsafeSkipCAVerification", Switch),
]);
const BY_FILE: Field = Object(&[("kubeConfigPath", Text(values::local_file))]);

const JOIN: Fields = &[
    ("caCertPath", Moot(CLIENT_CA_FILE)),
    ("controlPlane", Object(&[("certificateKey", KEY), ("localAPIEndpoint", ENDPOINT)])),
    (
        "discovery",
        Object(&[("bootstrapToken", BY_TOKEN), ("file", BY_FILE), ("tlsBootstrapToken", TOKEN)]),
    ),
    ("dryRun", Switch),
    ("nodeRegistration", REGISTRATION),
    ("patches", NO_PODS),
    ("skipPhases", TEXTS),
    ("timeouts", TIMEOUTS),
];

const LOCAL_ETCD: Field = Object(&[
    ("dataDir", Moot("/var/lib/etcd")),
    ("extraArgs", FLAGS),
    ("extraEnvs", OWN_STORE),
    ("imageRepository", IMAGE),
    ("imageTag", IMAGE),
    ("peerCertSANs", OWN_STORE),
    ("serverCertSANs", OWN_STORE),
]);
const EXTERNAL_ETCD: Field = Object(&[
    ("caFile", FILE),
    ("certFile", FILE),
    ("endpoints", TEXTS),
    ("httpEndpoints", Moot("")),
    ("keyFile", FILE),
]);
const API_SERVER: Field = Object(&[
    ("certSANs", TEXTS),
    ("extraArgs", FLAGS),
    ("extraEnvs", NO_PODS),
    ("extraVolumes", VOLUMES),
]);
const DNS: Field = Object(&[
    ("disabled", Refused("DNS is part of the server")),
    ("imageRepository", IMAGE),
    ("imageTag", IMAGE),
]);
const NETWORKING: Field = Object(&[
    ("dnsDomain", TEXT),
    ("podSubnet", Text(values::ranges)),
    ("serviceSubnet", Text(values::service_ranges)),
]);

const CLUSTER: Fields = &[
    ("apiServer", API_SERVER),
    ("caCertificateValidityPeriod", DURATION),
    ("certificateValidityPeriod", DURATION),
    ("certificatesDir", FILE),
    ("clusterName", TEXT),
    ("controlPlaneEndpoint", Text(values::endpoint)),
    ("controllerManager", COMPONENT),
    ("dns", DNS),
    ("encryptionAlgorithm", TEXT),
    ("etcd", Object(&[("external", EXTERNAL_ETCD), ("local", LOCAL_ETCD)])),
    ("featureGates", Refused("features cannot be chosen")),
    ("imageRepository", TEXT),
    ("kubernetesVersion", Text(values::version)),
    ("networking", NETWORKING),
    ("proxy", Object(&[("disabled", Switch)])),
    ("scheduler", COMPONENT),
];

/// The subject of a walk through a document.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Check {
    /// Unknown fields and wrong types.
    Types,
    /// Values that cannot be honoured or have no effect, in a document whose types are right.
    Values,
}

/// Removes the fields that it refuses, so that later checks can go on without them.
pub fn check(document: &mut Value, check: Check, findings: &mut Findings) {
    let kind = text(document, "kind").to_owned();
    let fields = match kind.as_str() {
        "InitConfiguration" => INIT,
        "JoinConfiguration" => JOIN,
        "ClusterConfiguration" => CLUSTER,
        // The readers of their programs check them.
        _ if COMPONENTS.iter().any(|(name, _)| *name == kind) => return,
        _ => {
            let kinds = "Init-, Join-, Cluster-, Kubelet- and KubeProxyConfiguration";
            return findings.refuse("", format!("the kind {kind} is not supported, only {kinds}"));
        }
    };
    Walk { check, findings }.keeps(&kind, Object(fields), document);
}

struct Walk<'a> {
    check: Check,
    findings: &'a mut Findings,
}

impl Walk<'_> {
    /// False if the value is refused.
    fn keeps(&mut self, path: &str, field: Field, value: &mut Value) -> bool {
        let fault = match self.check {
            Check::Types => expected_type(field, value).map(|what| format!("{what} is expected")),
            Check::Values => self.judge(path, field, value),
        };
        if let Some(fault) = fault {
            self.findings.refuse(path, fault);
            return false;
        }
        match (field, value) {
            (Object(known), Value::Object(given)) => {
                given.retain(|name, value| self.keeps_entry(path, known, name, value));
            }
            (List(item), Value::Array(items)) => {
                for (index, value) in items.iter_mut().enumerate() {
                    // The others keep their numbers.
                    if !self.keeps(&format!("{path}[{index}]"), *item, value) {
                        *value = Value::Null;
                    }
                }
            }
            _ => {}
        }
        true
    }

    fn keeps_entry(&mut self, path: &str, known: Fields, name: &str, value: &mut Value) -> bool {
        let is_head = !path.contains('.') && matches!(name, "apiVersion" | "kind" | "metadata");
        if is_head || value.is_null() {
            return true;
        }
        let path = format!("{path}.{name}");
        let Some((_, field)) = known.iter().find(|(known, _)| *known == name) else {
            let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
            self.findings.refuse(path, format!("unknown field; v1beta4 has {}", names.join(", ")));
            return false;
        };
        self.keeps(&path, *field, value)
    }

    /// The reason for refusing a value.
    fn judge(&mut self, path: &str, field: Field, value: &Value) -> Option<String> {
        let unset = [json!(""), json!({}), json!([]), json!(false)];
        match field {
            _ if value.is_null() || unset.contains(value) && !path.ends_with(']') => None,
            Text(check) => check(text(value, "")).err(),
            Moot(usual) => {
                Unread::tuning("", usual).judge(path, &as_flag(value), self.findings);
                None
            }
            Refused(reason) => Some(format!("remove it: {reason}")),
            Object(_) | List(_) | Switch | Port => None,
        }
    }
}

/// `None` if the value has the field's type.
fn expected_type(field: Field, value: &Value) -> Option<&'static str> {
    let (fits, what) = match field {
        Object(_) => (value.is_object(), "an object"),
        List(_) => (value.is_array(), "a list"),
        Switch => (value.is_boolean(), "true or false"),
        Port => (value.as_u64().is_some_and(|port| port <= u64::from(u16::MAX)), "a port"),
        Text(_) => (value.is_string(), "a text in quotes"),
        Moot(_) | Refused(_) => return None,
    };
    (!fits).then_some(what)
}
