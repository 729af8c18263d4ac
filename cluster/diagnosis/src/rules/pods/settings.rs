//! The setting of a pod that stands behind the error in a crashed container's log.

use serde_json::Value;

use super::case::Case;
use crate::clues::{last_words, telling_line};
use crate::fields::{elements, namespace, text};
use crate::spec::{key_source, strings, volume};
use crate::words::list;
use crate::{Kind, Reference};

const TOKEN_DIRECTORY: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const READ_ONLY_SOURCES: [&str; 4] = ["configMap", "secret", "projected", "downwardAPI"];
/// An error further from the end of a log is likely one that the program has survived.
const LAST_LINES: usize = 3;

impl Case<'_> {
    /// A sentence that names the setting and the way out.
    pub fn obstructing_setting(&self, container: &Value) -> Option<String> {
        let mut lines =
            telling_line(self.log).into_iter().chain(self.log.lines().rev().take(LAST_LINES));
        let found = lines.find_map(|line| {
            self.read_only(container, line)
                .or_else(|| self.absent_token(container, line))
                .or_else(|| self.absent_key(container, line))
                .or_else(|| self.dropped_capability(container, line))
                .or_else(|| undetected_kubelet(line))
        });
        found.or_else(|| self.trailing_newline(container))
    }

    fn read_only(&self, container: &Value, line: &str) -> Option<String> {
        if !says(line, "read-only file system") {
            return None;
        }
        let Some(mount) = path_in(line).and_then(|path| mount_at(container, path)) else {
            return (container["securityContext"]["readOnlyRootFilesystem"] == true).then(|| {
                "it has readOnlyRootFilesystem: true; mount an emptyDir where it writes".to_owned()
            });
        };
        let place = text(mount, "/mountPath");
        let source = volume(self.pod, mount);
        if let Some(kind) = READ_ONLY_SOURCES.into_iter().find(|kind| source[*kind].is_object()) {
            return Some(format!(
                "{place} is a {kind} volume, which is always read-only; copy its files to an emptyDir"
            ));
        }
        (mount["readOnly"] == true || source["persistentVolumeClaim"]["readOnly"] == true)
            .then(|| format!("{place} is mounted with readOnly: true"))
    }

    fn absent_token(&self, container: &Value, line: &str) -> Option<String> {
        if !line.contains("kubernetes.io/serviceaccount")
            || mount_at(container, TOKEN_DIRECTORY).is_some()
        {
            return None;
        }
        // Admission mounts the token unless the pod, or else its account, declines it.
        let holder = if self.pod["spec"]["automountServiceAccountToken"] == false {
            "the pod".to_owned()
        } else {
            format!("the ServiceAccount {}", self.pod["spec"]["serviceAccountName"].as_str()?)
        };
        Some(format!("it has no token: automountServiceAccountToken: false in {holder}"))
    }

    fn absent_key(&self, container: &Value, line: &str) -> Option<String> {
        elements(&container["volumeMounts"]).iter().find_map(|mount| {
            let source = key_source(self.pod, mount)?;
            let keys = self.context.state.evidence.keys.get(&source)?;
            let key = text(mount, "/subPath");
            let place = text(mount, "/mountPath");
            let is_met = says(line, "a directory") || line.contains(place);
            (is_met && !keys.iter().any(|it| it == key)).then(|| {
                format!("its subPath {key} is no key of {source}; that makes {place} an empty directory, and the keys are: {}", list(keys))
            })
        })
    }

    /// Only root has capabilities to lose, and an image's user is not known.
    fn dropped_capability(&self, container: &Value, line: &str) -> Option<String> {
        let security = &container["securityContext"];
        let user = security["runAsUser"]
            .as_u64()
            .or(self.pod["spec"]["securityContext"]["runAsUser"].as_u64())?;
        let (_, _, needed) = [
            ("chown", "not permitted", "CHOWN"),
            ("chmod", "not permitted", "FOWNER"),
            ("setuid", "not permitted", "SETUID"),
            ("setgid", "not permitted", "SETGID"),
            ("bind", "permission denied", "NET_BIND_SERVICE"),
            ("/", "permission denied", "DAC_OVERRIDE"),
        ]
        .into_iter()
        .find(|(operation, error, _)| says(line, operation) && says(line, error))?;
        let lists = |field: &str| {
            strings(&security["capabilities"][field])
                .any(|it| it.eq_ignore_ascii_case("all") || it == needed)
        };
        (user == 0 && security["privileged"] != true && lists("drop") && !lists("add")).then(|| {
            format!("it runs as root, but its securityContext drops the capability {needed}")
        })
    }

    /// Programs fail on such a value in any words, so only an address in the last words speaks against it.
    fn trailing_newline(&self, container: &Value) -> Option<String> {
        let single = elements(&container["env"]).iter().map(|it| &it["valueFrom"]["secretKeyRef"]);
        let whole = elements(&container["envFrom"]).iter().map(|it| &it["secretRef"]);
        let found = single.chain(whole).find_map(|source| {
            let secret = Reference::new(Kind::Secret, namespace(self.pod), source["name"].as_str()?);
            let keys = self.context.state.evidence.trailing_newlines.get(&secret)?;
            let key = keys.iter().find(|key| source["key"].is_null() || source["key"] == key.as_str())?;
            Some(format!("its variable from the key {key} of {secret} ends in a newline; echo without -n leaves one"))
        });
        found.filter(|_| last_words(self.log).iter().all(|address| address.port.is_none()))
    }
}

/// Longhorn reads the kubelet's directory from the command line of a process called `kubelet` or `k3s`.
fn undetected_kubelet(line: &str) -> Option<String> {
    says(line, "failed to get arg root-dir").then(|| {
        "Longhorn needs csi.kubeletRootDir=/var/lib/kubelet; without its chart, put that path into this container's \
         variable KUBELET_ROOT_DIR"
            .to_owned()
    })
}

fn says(line: &str, words: &str) -> bool {
    line.to_lowercase().contains(words)
}

/// The last absolute path, since a script's own name comes first.
fn path_in(line: &str) -> Option<&str> {
    line.rsplit([' ', '\'', '"', '`', '‘', '’', ':', '(', ')']).find(|word| word.starts_with('/'))
}

/// The innermost mount that has a path.
fn mount_at<'a>(container: &'a Value, path: &str) -> Option<&'a Value> {
    elements(&container["volumeMounts"])
        .iter()
        .filter(|mount| std::path::Path::new(path).starts_with(text(mount, "/mountPath")))
        .max_by_key(|mount| text(mount, "/mountPath").len())
}
