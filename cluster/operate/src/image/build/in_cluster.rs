//! BuildKit as a pod, for a host without a builder.
//!
//! The pod keeps its cache and its socket in a directory that this process sees too. The client is the image's own
//! static `buildctl`, run on the host. So the context, secrets and logins reach the build as they would a local daemon.

use std::collections::BTreeMap;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use apiserver::history::readiness::Workload;
use container_runtime::image::{Registries, Store, is_this_machine};
use kubelet_lite::RuntimeKind;
use kubelet_lite::runtime::host::user_namespace::Ids;
use local::data_dir::{Entry, runtime_path};
use local::kubernetes::{Api, elements, is_not_found, text};
use local::nodes::Roster;
use local::progress::Progress;
use local::{files, node_name};
use network::isolation::MACHINE_NAMES;
use run_process::host::rootless;
use serde_json::{Value, json};
use settings::Record;
use settings::node::registries::RegistryOptions;

use super::buildkit::Client;

/// An image that the user has imported under this name takes the place of the pinned one, as on an air-gapped host.
const IMAGE: &str = "docker.io/moby/buildkit:v0.35.2";
const DIGEST: &str = "sha256:806a47f64ca083ba5729962932a9a5221cce2caf09948e20e671161835091f0c";
const CLIENT: &str = "usr/bin/buildctl";
/// Of the pod and its Secret.
const NAME: &str = "coracle-builder";
const NAMESPACE: &str = "/api/v1/namespaces/kube-system";
/// A hash of all that the pod was made with.
const VERSION: &str = "coracle.io/builder";
/// The pod's directory in an isolated node.
const IN_NODE: &str = "var/lib/coracle-builder";
const SOCKET: &str = "buildkitd.sock";
const PROXIES: [&str; 6] =
    ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"];
const PAUSE: Duration = Duration::from_millis(100);
const OTHER_WAYS: &str = "install BuildKit, Docker, Podman or Buildah";

/// The pod's node and its directory, there and on this machine.
struct Place {
    node: String,
    on_node: PathBuf,
    here: PathBuf,
}

impl Place {
    fn of(data_dir: &Path) -> anyhow::Result<Self> {
        let data_dir = std::path::absolute(data_dir)?;
        Ok(match Roster::read(&data_dir)?.isolated {
            Some(all) => Self {
                node: all.name(1),
                on_node: Path::new("/").join(IN_NODE),
                here: all.root(&data_dir, 1).join(IN_NODE),
            },
            None => {
                let here = runtime_path(&data_dir).join(super::DIRECTORY).join("daemon");
                Self { node: node_name::node_name_of(&data_dir), on_node: here.clone(), here }
            }
        })
    }
}

/// Starts the builder unless it runs as it should, and returns once it answers.
pub(super) fn start(data_dir: &Path, store: &Store, timeout: Duration) -> anyhow::Result<Client> {
    let Some(api) = crate::image::prune::api(data_dir)? else {
        bail!(
            "this host has no builder, and no running cluster for one; start the cluster, or {OTHER_WAYS}"
        );
    };
    let record = Record::of_directory(data_dir)?.unwrap_or_default();
    if let Some(reason) = rootless::refusal() {
        bail!("this host has no builder, and cannot run one as a pod: {reason}");
    }
    if matches!(record.runtime(), RuntimeKind::Hollow | RuntimeKind::None) {
        bail!("this host has no builder, and this cluster runs no containers; {OTHER_WAYS}");
    }
    // Every RUN mounts a /dev/pts for the group tty.
    if !Ids::users().contains(1) {
        bail!(
            "this host has no builder, and one in a pod needs subordinate IDs, which this user lacks; \
             `coracle doctor` tells how to get them"
        );
    }
    let place = Place::of(data_dir)?;
    // The client runs outside of the nodes, so it has to come from where none of their pods can write.
    let trusted = store.shared().filter(|_| place.here != place.on_node).unwrap_or(store);
    let is_imported = |store: &Store| matches!(store.find(IMAGE), Ok(Some(own)) if own.is_imported);
    let is_own = is_imported(store) && is_imported(trusted);
    let image = if is_own { IMAGE.to_owned() } else { format!("{IMAGE}@{DIGEST}") };
    let mut secret = settings(&record.values.part::<RegistryOptions>()?.registries(), data_dir)?;
    let proxies = PROXIES.into_iter().filter_map(|name| Some((name, std::env::var(name).ok()?)));
    let proxies = Vec::from_iter(proxies);
    secret.extend(proxies.iter().cloned());
    let build = store.find(IMAGE)?.filter(|_| is_own).map(|own| own.id);
    let mut pod = pod(&place, &image, proxies.iter().map(|(name, _)| *name));
    pod["metadata"]["annotations"][VERSION] =
        files::sha256(json!([pod, secret, build]).to_string().as_bytes()).into();
    let (begun, progress) = (Instant::now(), Progress::start("starting the builder"));
    loop {
        let waiting = match reconcile(&api, &pod, &secret).context("cannot start the builder")? {
            Some(reason) => reason,
            None => match connect(&place, trusted, &image)? {
                Some(client) => {
                    let arguments = proxies.iter().map(|(name, value)| format!("{name}={value}"));
                    return Ok(Client { arguments: arguments.collect(), ..client });
                }
                None => "it does not answer yet".to_owned(),
            },
        };
        if begun.elapsed() >= timeout {
            drop(progress);
            bail!(
                "the pod kube-system/{NAME} is not ready in time: {waiting}; --timeout waits longer"
            );
        }
        std::thread::sleep(PAUSE);
    }
}

/// Takes one step towards a running pod. Returns what it waits for, and fails if that will not come.
fn reconcile(
    api: &Api,
    pod: &Value,
    secret: &BTreeMap<&str, String>,
) -> anyhow::Result<Option<String>> {
    let path = format!("{NAMESPACE}/pods/{NAME}");
    let found = match api.get(&path) {
        Err(error) if is_not_found(&error) => {
            let secrets = format!("{NAMESPACE}/secrets");
            api.delete(&format!("{secrets}/{NAME}")).or_else(unless(404))?;
            let object = json!({"metadata": {"name": NAME}, "stringData": secret});
            // Another build may be first.
            api.post(&secrets, &object).or_else(unless(409))?;
            api.post(&format!("{NAMESPACE}/pods"), pod).or_else(unless(409))?;
            return Ok(Some("it was just created".to_owned()));
        }
        found => found?,
    };
    let is_current =
        found["metadata"]["annotations"][VERSION] == pod["metadata"]["annotations"][VERSION];
    let has_ended = matches!(text(&found, "/status/phase"), "Succeeded" | "Failed");
    if !is_current || has_ended || found["metadata"]["deletionTimestamp"].is_string() {
        api.delete(&path).or_else(unless(404))?;
        return Ok(Some("its predecessor has not ended".to_owned()));
    }
    let waiting = &found["status"]["containerStatuses"][0]["state"]["waiting"];
    let failure = match text(waiting, "/reason") {
        "ErrImagePull" | "ImagePullBackOff" => format!(
            "{}\nWithout a way to its registry, bring {IMAGE} with `coracle image import`",
            text(waiting, "/message")
        ),
        "CrashLoopBackOff" | "CreateContainerError" | "RunContainerError" => format!(
            "this host does not let it run: {}\n{}",
            text(waiting, "/message"),
            api.get_text(&format!("{path}/log?tailLines=10")).unwrap_or_default().trim_end()
        ),
        _ => {
            return Ok(Workload { resource: "pods", state: &found }
                .unready(None)
                .map(|unready| unready.reason));
        }
    };
    // So that the next build tries at once, and `status` has nothing to report.
    api.delete(&path).or_else(unless(404))?;
    bail!("{failure}\nOr {OTHER_WAYS}.")
}

/// Forgives the refusal with this code.
fn unless(code: u16) -> impl Fn(anyhow::Error) -> anyhow::Result<Value> {
    move |error| match error.downcast_ref::<local::kubernetes::Refused>() {
        Some(refused) if refused.code == code => Ok(Value::Null),
        Some(_) | None => Err(error),
    }
}

fn connect(place: &Place, store: &Store, image: &str) -> anyhow::Result<Option<Client>> {
    let Ok((_, socket)) = base::system::short_socket_path(&place.here.join(SOCKET)) else {
        return Ok(None);
    };
    let found =
        store.find(image)?.map(|image| store.find_file(&image, CLIENT.as_ref())).transpose()?;
    let client = Client {
        program: found.flatten().with_context(|| {
            format!(
                "this machine has no /{CLIENT} of {image}; pull or import that with `coracle image`"
            )
        })?,
        address: format!("unix:///proc/{}/fd/{}", std::process::id(), socket.as_raw_fd()),
        title: "BuildKit in the cluster",
        arguments: Vec::new(),
        _socket: Some(socket),
    };
    Ok(client.is_answered().then_some(client))
}

fn pod<'a>(place: &Place, image: &str, variables: impl Iterator<Item = &'a str>) -> Value {
    let of_secret =
        |name| json!({"name": name, "valueFrom": {"secretKeyRef": {"name": NAME, "key": name}}});
    let authorities = json!({"name": "SSL_CERT_FILE", "value": "/etc/coracle/authorities.pem"});
    json!({
        "metadata": {"name": NAME, "labels": {client::built_in::LABEL: NAME}},
        "spec": {
            "nodeName": place.node,
            "tolerations": [{"operator": "Exists"}],
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "terminationGracePeriodSeconds": 5,
            "containers": [{
                "name": "buildkit",
                "image": image,
                "args": [
                    "--root=/var/lib/buildkit",
                    format!("--addr=unix:///var/lib/buildkit/{SOCKET}"),
                    "--config=/etc/coracle/buildkitd.toml",
                    "--allow-insecure-entitlement=network.host",
                ],
                "env": Vec::from_iter(variables.map(of_secret).chain([authorities])),
                "securityContext": {"privileged": true},
                "volumeMounts": [
                    {"name": "cache", "mountPath": "/var/lib/buildkit"},
                    {"name": "settings", "mountPath": "/etc/coracle"},
                ],
            }],
            "volumes": [
                {"name": "cache", "hostPath": {"path": place.on_node, "type": "DirectoryOrCreate"}},
                {"name": "settings", "secret": {"secretName": NAME}},
            ],
        },
    })
}

/// The files that give the builder the cluster's mirrors, and the authorities of this machine and of those mirrors.
fn settings(
    registries: &Registries,
    data_dir: &Path,
) -> anyhow::Result<BTreeMap<&'static str, String>> {
    let mut described = registries.describe()?;
    let run: Value = files::read_json(&Entry::Run.at(data_dir)).unwrap_or_default();
    if let Some((_, port)) = text(&run, "/registry").split_once(':') {
        for name in MACHINE_NAMES.into_iter().chain(["localhost", "127.0.0.1"]) {
            described["mirrors"][format!("{name}:{port}")] =
                json!({"endpoint": [format!("http://localhost:{port}/v2")]});
        }
    }
    let system = certs::system::certificates().into_iter();
    let mut authorities =
        Vec::from_iter(system.map(|one| certs::x509::encode_pem("CERTIFICATE", &one)));
    for config in described["configs"].as_object().into_iter().flat_map(|all| all.values()) {
        let file = config["tls"]["caFile"].as_str();
        authorities.extend(file.map(|file| base::textfile::read(file.as_ref())).transpose()?);
    }
    // The system has each in its bundle and in a file of its own.
    let authorities = String::from_iter(
        std::collections::BTreeSet::from_iter(authorities).into_iter().map(|pem| pem + "\n"),
    );
    Ok([("buildkitd.toml", configuration(&described)), ("authorities.pem", authorities)].into())
}

/// BuildKit's configuration, from [`Registries::describe`].
fn configuration(described: &Value) -> String {
    let mut all = json!({});
    let mirrors = described["mirrors"].as_object().into_iter().flatten();
    // BuildKit has no entry for all registries.
    for (name, entry) in mirrors.filter(|(name, _)| !matches!(name.as_str(), "*" | "_default")) {
        let mut hosts = Vec::new();
        for url in elements(&entry["endpoint"])
            .iter()
            .filter_map(|url| url.as_str()?.parse::<http::Uri>().ok())
        {
            let given = url.authority().map_or("", |authority| authority.as_str());
            // A pod's loopback is its own.
            let host = match (url.host().is_some_and(is_this_machine), url.port_u16()) {
                (true, Some(port)) => format!("{}:{port}", MACHINE_NAMES[0]),
                _ => given.to_owned(),
            };
            if url.scheme_str() == Some("http") || host != given {
                all[&host]["http"] = true.into();
            } else if described["configs"][given]["tls"]["insecure_skip_verify"] == true {
                // Both together mean: https without verification, or else http.
                all[&host] = json!({"http": true, "insecure": true});
            }
            if host != *name && host != "registry-1.docker.io" {
                hosts.push(format!("{host}{}", url.path().trim_end_matches("/v2")));
            }
        }
        if !hosts.is_empty() {
            all[name]["mirrors"] = hosts.into();
        }
    }
    // JSON's strings, lists and Booleans are TOML's too.
    let mut lines = Vec::new();
    for (name, fields) in all.as_object().into_iter().flatten() {
        lines.push(format!("[registry.{}]\n", json!(name)));
        let fields = fields.as_object().into_iter().flatten();
        lines.extend(fields.map(|(key, value)| format!("{key} = {value}\n")));
    }
    lines.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_builder_gets_the_clusters_mirrors_as_a_pod_reaches_them() {
        let endpoints =
            ["http://localhost:5000/v2", "https://m.test/v2", "https://registry-1.docker.io/v2"];
        let described = json!({
            "mirrors": {"docker.io": {"endpoint": endpoints}, "*": {"endpoint": ["https://m.test/v2"]}},
            "configs": {"m.test": {"tls": {"insecure_skip_verify": true}}},
        });
        let written: Value = toml::from_str(&configuration(&described)).expect("read");
        let expected = json!({"registry": {
            "docker.io": {"mirrors": ["host.coracle.internal:5000", "m.test"]},
            "host.coracle.internal:5000": {"http": true},
            "m.test": {"http": true, "insecure": true},
        }});
        assert_eq!(written, expected);
    }
}
