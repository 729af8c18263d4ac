//! The definitions of Gateway API in a manifest, such as that of `--gateway-definitions`.

use std::path::Path;

use anyhow::{Context, ensure};
use objects::fields::text;
use proxy::edge::GATEWAY_GROUP;
use serde_json::Value;

use crate::documents::decode_all;
use crate::manifests::Manifest;

pub fn main_definition() -> String {
    format!("gateways.{GATEWAY_GROUP}")
}

/// True if manifests have the definitions themselves.
pub fn is_among(manifests: &[Manifest]) -> bool {
    manifests.iter().any(|one| one.definition() == Some(&main_definition()))
}

pub fn read(file: &Path) -> anyhow::Result<Vec<Value>> {
    let text = base::textfile::read(file).context("--gateway-definitions")?;
    definitions(&text).with_context(|| format!("--gateway-definitions {}", file.display()))
}

/// Leaves out all else. The release's admission policy would refuse the charts that bring their own copies.
pub fn definitions(source: &str) -> anyhow::Result<Vec<Value>> {
    let mut all = Vec::from_iter(decode_all(source)?.into_iter().map(|document| document.object));
    all.retain(|one| {
        text(one, "kind") == "CustomResourceDefinition" && text(one, "spec.group") == GATEWAY_GROUP
    });
    ensure!(
        all.iter().any(|one| text(one, "metadata.name") == main_definition()),
        "it lacks the CustomResourceDefinition {}; use standard-install.yaml of a release",
        main_definition()
    );
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_definitions_of_the_group_are_taken() {
        let definition = |plural: &str, group: &str| {
            format!(
                "kind: CustomResourceDefinition\nmetadata: {{name: {plural}.{group}}}\nspec: {{group: {group}}}\n---\n"
            )
        };
        let others =
            definition("gateways", "example.com") + "kind: ValidatingAdmissionPolicy\n---\n";
        assert!(definitions(&others).is_err());
        let all = definitions(&(others + &definition("gateways", GATEWAY_GROUP))).unwrap();
        assert_eq!(
            Vec::from_iter(all.iter().map(|it| text(it, "metadata.name"))),
            [main_definition()]
        );
    }
}
