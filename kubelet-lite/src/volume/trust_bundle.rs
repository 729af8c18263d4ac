//! The projected source `clusterTrustBundle`.

use std::collections::BTreeSet;

use certs::x509::{decode_pem, encode_pem};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Client;
use objects::selector::LabelSelector;
use objects::view::view;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;

use super::issued::Issue;
use super::spec::TrustBundleSource;
use crate::pod::time::Time;
use crate::rest;

const BUNDLES: &str = "/apis/certificates.k8s.io/v1/clustertrustbundles";
/// Time after which a change reaches the pod: about the period of upstream's pod worker.
const REFRESH_SECONDS: i64 = 60;

#[view("certificates.v1.ClusterTrustBundleList")]
#[derive(Default, Deserialize)]
struct Bundles {
    items: Vec<Bundle>,
}

#[view("certificates.v1.ClusterTrustBundle")]
#[derive(Default, Deserialize)]
struct Bundle {
    metadata: ObjectMeta,
    spec: BundleSpec,
}

#[view("certificates.v1.ClusterTrustBundleSpec")]
#[derive(Default, Deserialize)]
struct BundleSpec {
    trust_bundle: String,
}

pub(super) async fn fetch(
    client: &Client,
    source: &TrustBundleSource,
    now: Time,
) -> Result<Issue, String> {
    let field = match &source.name {
        Some(name) => format!("metadata.name={name}"),
        None => format!("spec.signerName={}", source.signer_name),
    };
    let path = format!("{BUNDLES}?fieldSelector={}", utf8_percent_encode(&field, NON_ALPHANUMERIC));
    let anchors = anchors(source, &rest::object::<Bundles>(client, &path).await?.items)?;
    if anchors.is_empty() && !source.optional {
        return Err(format!("no ClusterTrustBundle with {field} matches"));
    }
    let files = vec![(source.path.clone(), anchors)];
    Ok(Issue { files, user: source.user, refresh_at: Time(now.0 + REFRESH_SECONDS) })
}

/// The certificates of the selected bundles, each once and without comments.
fn anchors(source: &TrustBundleSource, bundles: &[Bundle]) -> Result<String, String> {
    let selector = match (&source.name, &source.label_selector) {
        (Some(_), _) => LabelSelector::everything(),
        (None, None) => LabelSelector::nothing(),
        (None, selector) => {
            LabelSelector::from_object(selector.as_ref()).map_err(|error| error.to_string())?
        }
    };
    let mut anchors = BTreeSet::new();
    for bundle in bundles.iter().filter(|bundle| {
        selector.matches(|key| bundle.metadata.labels.as_ref()?.get(key).map(String::as_str))
    }) {
        let blocks = decode_pem(&bundle.spec.trust_bundle).map_err(|error| error.to_string())?;
        anchors.extend(blocks.iter().map(|block| encode_pem("CERTIFICATE", &block.contents)));
    }
    Ok(anchors.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn bundles_are_selected_and_joined() {
        let [a, b] = [b"a", b"b"].map(|contents| encode_pem("CERTIFICATE", contents));
        let both = format!("{a}{b}");
        let bundles = [
            json!({"metadata": {"labels": {"live": "1"}}, "spec": {"trustBundle": a}}),
            json!({"spec": {"trustBundle": both}}),
        ]
        .map(|bundle| serde_json::from_value(bundle).unwrap());
        for (label_selector, expected) in [
            (None, ""),
            (Some(json!({})), &both),
            (Some(json!({"matchLabels": {"live": "1"}})), &a),
        ] {
            let source = TrustBundleSource { label_selector, ..Default::default() };
            assert_eq!(anchors(&source, &bundles).unwrap(), expected);
        }
    }
}
