//! Warnings about files of one volume that hide each other.

use serde_json::Value;

use super::super::super::fields::{at, has, items, text};

/// Sources that a projected volume can have.
const SOURCES: [&str; 6] = [
    "secret",
    "downwardAPI",
    "configMap",
    "serviceAccountToken",
    "clusterTrustBundle",
    "podCertificate",
];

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
    let sources = [
        ("configMap", format!("ConfigMap {:?}", text(volume, "configMap.name"))),
        ("secret", format!("Secret {:?}", text(volume, "secret.secretName"))),
        ("downwardAPI", "DownwardAPI".to_owned()),
    ];
    for (field, title) in sources {
        let files = listed(volume, field, "").collect();
        warnings.extend(overlaps(name, &title, files));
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

fn listed<'a>(
    holder: &'a Value,
    field: &str,
    source: &str,
) -> impl Iterator<Item = File<'a>> + use<'a> {
    let source = source.to_owned();
    items(holder, &format!("{field}.items"))
        .iter()
        .map(move |item| file(text(item, "path"), source.clone()))
}

fn file(path: &str, source: String) -> File<'_> {
    File { path: path.trim_end_matches('/'), source }
}

/// Files of one source of a projected volume.
fn projected(source: &Value) -> Vec<File<'_>> {
    let named = |kind: &str, field: &str| format!("{kind} {:?}", text(source, field));
    let mut files: Vec<File<'_>> =
        listed(source, "configMap", &named("ConfigMap", "configMap.name")).collect();
    files.extend(listed(source, "secret", &named("Secret", "secret.name")));
    files.extend(listed(source, "downwardAPI", "DownwardAPI"));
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
    for (field, part) in [
        ("certificateChainPath", "chain"),
        ("keyPath", "key"),
        ("credentialBundlePath", "credential bundle"),
    ] {
        let path = text(source, &format!("podCertificate.{field}"));
        files.push(file(path, format!("PodCertificate {part}")));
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
