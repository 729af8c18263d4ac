//! The fields of v1beta4: their types, and which of them can be honoured.

use std::collections::BTreeSet;

use anyhow::{anyhow, bail, ensure};
use objects::fields::text;
use serde_json::{Value, json};

use super::migrate::COMPONENTS;
use super::values;

#[derive(Clone, Copy)]
enum Field {
    Object(Fields),
    List(&'static Field),
    Switch,
    Port,
    Text(fn(&str) -> Result<(), String>),
    /// A text that must have this value, and the reason.
    Fixed(&'static str, &'static str),
    /// A setting of something that does not happen here, such as pulling images. A warning says so.
    Moot(&'static str),
    Refused(&'static str),
}

use Field::{Fixed, List, Moot, Object, Port, Refused, Switch, Text};

type Fields = &'static [(&'static str, Field)];

const TEXT: Field = Text(|_| Ok(()));
const TEXTS: Field = List(&TEXT);
const DURATION: Field = Text(values::duration);
const TOKEN: Field = Text(values::token);
const KEY: Field = Text(values::certificate_key);
const FILE: Field = Text(values::absolute_path);
const IMAGE: Field = Moot("no images are pulled for the control plane");
const NO_PODS: Field = Refused("the control plane is one process, not static pods");
const FLAGS: Field = List(&Object(&[("name", TEXT), ("value", TEXT)]));
const VOLUMES: Field = Moot("the server reads the host's files, so flags must name those");
const COMPONENT: Field =
    Object(&[("extraArgs", FLAGS), ("extraEnvs", NO_PODS), ("extraVolumes", VOLUMES)]);
const ENDPOINT: Field = Object(&[("advertiseAddress", Text(values::address)), ("bindPort", Port)]);
const OWN_STORE: Field = Refused("the built-in store takes no settings; use etcd.external");

const REGISTRATION: Field = Object(&[
    ("criSocket", TEXT),
    ("ignorePreflightErrors", TEXTS),
    ("imagePullPolicy", IMAGE),
    ("imagePullSerial", IMAGE),
    ("kubeletExtraArgs", FLAGS),
    ("name", Text(values::node_name)),
    (
        "taints",
        List(&Object(&[("effect", TEXT), ("key", Text(values::label_key)), ("value", TEXT)])),
    ),
]);

const NO_STEP: Field = Moot("there is no such step");
const TIMEOUTS: Field = Object(&[
    ("controlPlaneComponentHealthCheck", DURATION),
    ("discovery", DURATION),
    ("etcdAPICall", NO_STEP),
    ("kubeletHealthCheck", NO_STEP),
    ("kubernetesAPICall", DURATION),
    ("tlsBootstrap", DURATION),
    ("upgradeManifests", NO_STEP),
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
    ("caCertPath", Moot("the authority is kept in the data directory")),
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
    ("dataDir", Moot("the store is in the data directory, which --data-dir chooses")),
    ("extraArgs", OWN_STORE),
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
    ("httpEndpoints", Moot("etcd is asked by gRPC alone")),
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
    ("dnsDomain", Fixed("cluster.local", "a server has this one domain")),
    ("podSubnet", TEXT),
    ("serviceSubnet", TEXT),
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

type Visit<'a> = dyn FnMut(&str, Field, &Value) + 'a;

/// Fails for the first unknown field or wrong type.
pub fn check_types(document: &Value) -> anyhow::Result<()> {
    walk_document(document, &mut |_, _, _| {})
}

/// Fails with all values that cannot be honoured. Returns warnings.
pub fn check_values(documents: &[&Value]) -> anyhow::Result<BTreeSet<String>> {
    let (mut errors, mut warnings) = (Vec::new(), BTreeSet::new());
    let unset = [json!(""), json!({}), json!([]), json!(false)];
    let mut visit = |path: &str, field, value: &Value| match field {
        _ if unset.contains(value) && !path.ends_with(']') => {}
        Text(check) => {
            errors.extend(check(text(value, "")).err().map(|error| format!("{path}: {error}")))
        }
        Fixed(only, reason) if value != only => {
            errors.push(format!("{path}: only {only} is supported; {reason}"))
        }
        Moot(reason) => _ = warnings.insert(format!("{path} does not apply: {reason}")),
        Refused(reason) => errors.push(format!("{path}: remove it: {reason}")),
        Object(_) | List(_) | Switch | Port | Fixed(..) => {}
    };
    documents.iter().try_for_each(|document| walk_document(document, &mut visit))?;
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(warnings)
}

fn walk_document(document: &Value, visit: &mut Visit<'_>) -> anyhow::Result<()> {
    let kind = text(document, "kind");
    let fields = match kind {
        "InitConfiguration" => INIT,
        "JoinConfiguration" => JOIN,
        "ClusterConfiguration" => CLUSTER,
        // Their programs check them.
        _ if COMPONENTS.iter().any(|(name, _)| *name == kind) => return Ok(()),
        _ => bail!(
            "the kind {kind} is not supported, only Init-, Join-, Cluster-, Kubelet- and KubeProxyConfiguration"
        ),
    };
    let body = objects::patch::merge(
        document,
        &json!({"apiVersion": null, "kind": null, "metadata": null}),
    );
    walk(kind, Object(fields), &body, visit)
}

fn walk(path: &str, field: Field, value: &Value, visit: &mut Visit<'_>) -> anyhow::Result<()> {
    let expected = |what: &str| anyhow!("{path}: {what} is expected");
    match field {
        Object(known) => {
            let given = value.as_object().ok_or_else(|| expected("an object"))?;
            for (name, value) in given.iter().filter(|(_, value)| !value.is_null()) {
                let Some((_, field)) = known.iter().find(|(known, _)| known == name) else {
                    let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
                    bail!("{path}.{name} is unknown; v1beta4 has {}", names.join(", "));
                };
                walk(&format!("{path}.{name}"), *field, value, visit)?;
            }
        }
        List(item) => {
            for (index, value) in
                value.as_array().ok_or_else(|| expected("a list"))?.iter().enumerate()
            {
                walk(&format!("{path}[{index}]"), *item, value, visit)?;
            }
        }
        Switch => ensure!(value.is_boolean(), expected("true or false")),
        Port => ensure!(
            value.as_u64().is_some_and(|port| port <= u64::from(u16::MAX)),
            expected("a port")
        ),
        Text(_) | Fixed(..) => ensure!(value.is_string(), expected("a text in quotes")),
        Moot(_) | Refused(_) => {}
    }
    visit(path, field, value);
    Ok(())
}
