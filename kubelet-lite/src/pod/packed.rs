//! A quiet pod as the difference of its JSON from that of another, which is a small part of its parsed form.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use serde::Deserialize;
use serde_json::value::RawValue;

use super::delta::{self, Delta};
use super::rejection::Held;
use super::types::Pod;

/// The text of the first pod that a node has packed. Keys and defaults are most of any pod's text.
#[derive(Default)]
pub struct Model(OnceLock<Arc<str>>);

impl Model {
    fn difference(&self, json: &str) -> Delta {
        let model = match json.len() <= delta::MAX_BYTES {
            true => self.0.get_or_init(|| json.into()).clone(),
            false => Arc::default(),
        };
        Delta::new(model, json)
    }
}

/// The text, and the few facts that are read of all pods of a node at once.
pub struct Packed {
    json: Delta,
    pub namespace: Box<str>,
    pub name: Box<str>,
    pub resource_version: u64,
    pub held: Held,
}

impl Packed {
    /// `None` for a pod that is not as the API has sent it, and for one that is about to go.
    pub fn of(pod: &Pod, model: &Model) -> Option<Self> {
        let source = pod.source.as_deref().filter(|_| !pod.is_static && !pod.is_deleted())?;
        let json = match managed_fields(source) {
            Some(Range { start, end }) => {
                model.difference(&[&source[..start], "[]", &source[end..]].concat())
            }
            None => model.difference(source),
        };
        Some(Self {
            json,
            namespace: pod.namespace().into(),
            name: pod.name().into(),
            resource_version: pod.resource_version(),
            held: Held::by(pod),
        })
    }

    pub fn unpack(&self) -> Pod {
        Pod::with_source(self.json.text().into()).expect("the text has been parsed before")
    }
}

/// The place of `metadata.managedFields`, which is half of a pod's text and of no use to a kubelet.
fn managed_fields(json: &str) -> Option<Range<usize>> {
    #[derive(Deserialize)]
    struct Object<'a> {
        #[serde(borrow)]
        metadata: Metadata<'a>,
    }
    #[derive(Deserialize)]
    struct Metadata<'a> {
        #[serde(borrow, rename = "managedFields")]
        managed_fields: &'a RawValue,
    }
    let found = serde_json::from_str::<Object<'_>>(json).ok()?.metadata.managed_fields.get();
    let start = found.as_ptr().addr() - json.as_ptr().addr();
    Some(start..start + found.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_comes_back_whole_but_for_its_managed_fields() {
        let rest =
            r#""spec":{"containers":[{"name":"c","args":["é"]}]},"status":{"podIP":"10.0.0.2"}"#;
        let text = |managed: &str| {
            let labels = r#""labels":{"managedFields":"x","lost":null}"#;
            format!(r#"{{"metadata":{{{labels},{managed}"name":"a"}},{rest}}}"#)
        };
        let model = Model::default();
        for (given, kept) in [
            (r#""managedFields": [{"manager":"]"}] ,"#, r#""managedFields": [] ,"#),
            (r#""managedFields":[],"#, r#""managedFields":[],"#),
            ("", ""),
        ] {
            let pod = Pod::with_source(text(given).into()).expect("a pod");
            let again = Packed::of(&pod, &model).expect("it has its text").unpack();
            let wanted = Pod { source: Some(text(kept).into()), ..pod };
            assert_eq!(format!("{again:?}"), format!("{wanted:?}"));
        }
    }
}
