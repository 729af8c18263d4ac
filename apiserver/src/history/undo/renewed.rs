//! The pods that a restart has given another UID, after the plan had noted the former one.

use std::collections::HashMap;

use super::plan::Work;
use crate::history::states::uid;

#[derive(Default)]
pub(super) struct Renewed(HashMap<String, String>);

impl Renewed {
    pub fn insert(&mut self, former: &str, present: &str) {
        self.0.insert(former.to_owned(), present.to_owned());
    }

    /// Aims a later step at the restarted pod. A deletion would otherwise take that pod for gone, and leave it running.
    pub fn follow(&self, work: &mut Work, resulting_uid: &mut Option<String>) {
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
