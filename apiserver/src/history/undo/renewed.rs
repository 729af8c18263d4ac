//! The pods that a restart has given another UID, after the plan had noted the former one.

use std::collections::HashMap;

use aws_lc_rs::digest::{SHA256, digest};
use objects::fields::{at_mut, text};
use serde_json::Value;

use super::form;
use super::plan::Work;
use crate::history::states::uid;

/// A UUID that depends only on `seed`.
pub fn derived_uid(seed: &str) -> String {
    let hex = data_encoding::HEXLOWER.encode(digest(&SHA256, seed.as_bytes()).as_ref());
    format!("{}-{}-8{}-a{}-{}", &hex[..8], &hex[8..12], &hex[12..15], &hex[15..18], &hex[18..30])
}

/// Gives a pod another UID. A kubelet that has missed the pod's deletion would keep the containers of the same UID, and so
/// the former volume. The UID follows from the former one, so that a repeated command recognizes the pod.
pub(super) fn renew_uid(pod: &mut Value) {
    let renewed = derived_uid(uid(pod));
    pod["metadata"]["uid"] = renewed.into();
    form::remove(pod, "metadata", &["creationTimestamp"]);
}

#[derive(Default)]
pub(super) struct Renewed(HashMap<String, String>);

impl Renewed {
    pub fn insert(&mut self, former: &str, present: &str) {
        self.0.insert(former.to_owned(), present.to_owned());
    }

    /// Aims a later step at the restarted pod. The step would otherwise take that pod for gone.
    pub fn follow(&self, work: &mut Work, resulting_uid: &mut Option<String>) {
        if let Work::Create { object, .. } = work
            && let Some(Value::Array(owners)) = at_mut(object, "metadata.ownerReferences")
        {
            self.follow_owners(owners);
        }
        match work {
            Work::Delete { uid } | Work::Create { replaces: Some(uid), .. } => self.renew(uid),
            Work::Revert { before, after, seen } => {
                for state in [before, after, seen] {
                    if let Some(present) = self.0.get(uid(state)) {
                        state["metadata"]["uid"] = present.as_str().into();
                    }
                }
            }
            Work::Create { .. } | Work::Nothing | Work::Wait => {}
        }
        if let Some(uid) = resulting_uid {
            self.renew(uid);
        }
    }

    /// The collector would delete a returning object whose owner has the former UID.
    pub fn follow_owners(&self, owners: &mut [Value]) {
        for owner in owners {
            if let Some(present) = self.0.get(text(owner, "uid")) {
                owner["uid"] = present.as_str().into();
            }
        }
    }

    fn renew(&self, uid: &mut String) {
        if let Some(present) = self.0.get(uid.as_str()) {
            uid.clone_from(present);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_steps_of_a_restarted_pod_get_its_new_uid() {
        let mut renewed = Renewed::default();
        renewed.insert("former", "present");
        for (planned, expected) in [("former", "present"), ("other", "other")] {
            let mut deletion = Work::Delete { uid: planned.to_owned() };
            renewed.follow(&mut deletion, &mut None);
            assert!(matches!(deletion, Work::Delete { uid } if uid == expected), "{planned}");

            let object = json!({"metadata": {"ownerReferences": [{"uid": planned}]}});
            let mut creation = Work::Create { object, replaces: None };
            renewed.follow(&mut creation, &mut None);
            let Work::Create { object, .. } = creation else { panic!("another work") };
            assert_eq!(object["metadata"]["ownerReferences"][0]["uid"], expected);

            let state = || json!({"metadata": {"uid": planned}});
            let mut revert = Work::Revert { before: state(), after: state(), seen: state() };
            let mut resulting_uid = Some(planned.to_owned());
            renewed.follow(&mut revert, &mut resulting_uid);
            let Work::Revert { before, after, seen } = revert else { panic!("another work") };
            assert_eq!([uid(&before), uid(&after), uid(&seen)], [expected; 3]);
            assert_eq!(resulting_uid.as_deref(), Some(expected));
        }
    }
}
