//! Warnings about files of one volume that hide each other.

use serde_json::Value;

use objects::fields::{at, has, items, text};

/// Sources that a projected volume can have.
const SOURCES: [&str; 6] = [
    "secret",
    "downwardAPI",
    "configMap",
    "serviceAccountToken",
    "clusterTrustBundle",
    "podCertificate",
];

/// The name of a source in a warning.
type Title = fn(&Value) -> String;

/// A file in a volume, with its source if there can be several.
struct File<'a> {
    path: &'a str,
    source: String,
}

impl File<'_> {
    fn show(&self) -> String {
        match self.source.as_str() {
            "" => format!("{:?}", self.path),
            source => format!("{:?} ({source})", self.path),
        }
    }

    /// True if one path is the other, or in it.
    fn hides(&self, other: &File<'_>) -> bool {
        let is_in = |path: &str, directory: &str| {
            path.strip_prefix(directory)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        is_in(self.path, other.path) || is_in(other.path, self.path)
    }
}

pub(super) fn warnings(volume: &Value) -> Vec<String> {
    let name = text(volume, "name");
    let mut warnings = Vec::new();
    for (field, title) in [
        ("configMap", (|source| format!("ConfigMap {:?}", text(source, "name"))) as Title),
        ("secret", |source| format!("Secret {:?}", text(source, "secretName"))),
        ("downwardAPI", |_| "DownwardAPI".to_owned()),
    ] {
        if let Some(source) = at(volume, field) {
            warnings.extend(overlaps(name, &title(source), listed(source, "").collect()));
        }
    }
    let mut files = Vec::new();
    for source in items(volume, "projected.sources") {
        if SOURCES.iter().any(|kind| has(source, kind)) {
            files.extend(projected(source));
        } else {
            warnings.push(format!("volume {name:?} (Projected) has no sources provided"));
        }
    }
    warnings.extend(overlaps(name, "Projected", files));
    warnings
}

fn overlaps(volume: &str, title: &str, files: Vec<File<'_>>) -> Vec<String> {
    let files: Vec<File<'_>> = files.into_iter().filter(|file| !file.path.is_empty()).collect();
    let mut warnings = Vec::new();
    for (index, file) in files.iter().enumerate() {
        for other in files[..index].iter().filter(|other| file.hides(other)) {
            warnings.push(format!(
                "volume {volume:?} ({title}): overlapping paths: {} with {}",
                file.show(),
                other.show()
            ));
        }
    }
    warnings
}

fn listed<'a>(source: &'a Value, title: &str) -> impl Iterator<Item = File<'a>> {
    items(source, "items").iter().map(move |item| file(text(item, "path"), title.to_owned()))
}

fn file(path: &str, source: String) -> File<'_> {
    File { path: path.trim_end_matches('/'), source }
}

/// Files of one source of a projected volume.
fn projected(source: &Value) -> Vec<File<'_>> {
    let mut files = Vec::new();
    for (field, kind) in [("configMap", "ConfigMap"), ("secret", "Secret")] {
        if let Some(object) = at(source, field) {
            files.extend(listed(object, &format!("{kind} {:?}", text(object, "name"))));
        }
    }
    files.extend(listed(&source["downwardAPI"], "DownwardAPI"));
    if let Some(token) = at(source, "serviceAccountToken") {
        files.push(file(text(token, "path"), "ServiceAccountToken".to_owned()));
    }
    if let Some(bundle) = at(source, "clusterTrustBundle") {
        let name = match text(bundle, "name") {
            "" => text(bundle, "signerName"),
            name => name,
        };
        files.push(file(text(bundle, "path"), format!("ClusterTrustBundle {name:?}")));
    }
    let Some(certificate) = at(source, "podCertificate") else { return files };
    for (field, part) in [
        ("certificateChainPath", "chain"),
        ("keyPath", "key"),
        ("credentialBundlePath", "credential bundle"),
    ] {
        files.push(file(text(certificate, field), format!("PodCertificate {part}")));
    }
    files
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn overlapping_files() {
        let items = |paths: [&str; 2]| json!(paths.map(|path| json!({"key": "k", "path": path})));
        for (volume, wanted) in [
            (json!({"configMap": {"items": items(["a", "ab"])}}), vec![]),
            (
                json!({"configMap": {"name": "cfg", "items": items(["a", "a"])}}),
                vec!["volume \"v\" (ConfigMap \"cfg\"): overlapping paths: \"a\" with \"a\""],
            ),
            (
                json!({"secret": {"secretName": "s", "items": items(["a/b", "a/"])}}),
                vec!["volume \"v\" (Secret \"s\"): overlapping paths: \"a\" with \"a/b\""],
            ),
            (
                json!({"projected": {"sources": [{}]}}),
                vec!["volume \"v\" (Projected) has no sources provided"],
            ),
            (
                json!({"projected": {"sources": [
                    {"serviceAccountToken": {"path": "t"}},
                    {"secret": {"name": "s", "items": items(["t/a", "b"])}}]}}),
                vec![
                    "volume \"v\" (Projected): overlapping paths: \"t/a\" (Secret \"s\") with \"t\" \
                     (ServiceAccountToken)",
                ],
            ),
        ] {
            let mut volume = volume;
            volume["name"] = json!("v");
            assert_eq!(warnings(&volume), wanted);
        }
    }
}
