//! Settings of upstream's components that Coracle lacks, and that need not stop a cluster's start.

use serde_json::Value;

use super::flags::Flags;
use crate::kubelet::upstream::Setting;
use crate::upstream::{Part, Verdict};

impl Flags {
    pub(super) fn follow(&mut self, field: &str, verdict: Verdict) {
        match verdict {
            Verdict::Agreed => {}
            Verdict::Tuning => self.findings.ignore(field),
            Verdict::Noted(behaviour) | Verdict::Dispensable(behaviour) => {
                self.note(field, behaviour)
            }
            Verdict::Refused(reason) => {
                self.findings.refuse(field, format!("{reason}; leave it out"))
            }
        }
    }

    /// Gives the refused fields of a KubeletConfiguration the verdict on their flags, and clears them.
    pub(super) fn tolerate_fields(&mut self, origin: &str, document: &mut Value) {
        for setting in Setting::all() {
            let pointer = format!("/{}", setting.field.replace('.', "/"));
            let Some(value) = document.pointer_mut(&pointer) else { continue };
            let field = format!("{origin}.{}", setting.field);
            let text = findings::as_flag(value);
            if !text.is_empty()
                && self.tolerate_field(field.trim_start_matches('.'), &setting, &text)
            {
                *value = Value::Null;
            }
        }
    }

    fn tolerate_field(&mut self, field: &str, setting: &Setting, value: &str) -> bool {
        let name = if setting.flag == "-" { setting.field } else { setting.flag };
        let Some(verdict) = Verdict::within_cluster(Part::Kubelet, name, value) else {
            return false;
        };
        let mut own = findings::Findings::default();
        setting.argument(field, value, &mut own);
        if own.has_refusals() {
            self.follow(field, verdict);
        }
        own.has_refusals()
    }

    /// Judges `runtime-config`. A version that stays off guards nothing, unlike one that stays on.
    pub(super) fn judge_versions(&mut self, field: &str, entries: &str) {
        for entry in entries.split(',') {
            let mut own = findings::Findings::default();
            crate::api::features::judge_versions(&mut own, field, entry);
            if own.has_refusals() && matches!(crate::flags::name_and_value(entry).1, "true" | "") {
                self.note(&format!("{field} {entry}"), "the served versions cannot be chosen");
            } else {
                self.findings.include("", own);
            }
        }
    }

    pub(super) fn note(&mut self, field: &str, behaviour: &str) {
        self.remarks.push(format!("{field} has no effect here: {behaviour}"));
    }
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::Role;

    #[test]
    fn a_cluster_takes_every_default_of_upstream() {
        use Part::{ApiServer, Controllers, Kubelet, Proxy, Scheduler};
        for role in [Role::Up, Role::Server, Role::Agent, Role::Test] {
            let mut refused = Vec::new();
            for part in [ApiServer, Controllers, Scheduler, Proxy, Kubelet] {
                let mut flags = Flags::new(role, Path::new("/"));
                for flag in part.flags() {
                    flags.add_argument(flag.name, part, flag.name, flag.default);
                    let findings = std::mem::take(&mut flags.findings);
                    refused.extend(findings.finish().err().map(|refusal| refusal.to_string()));
                }
            }
            assert!(refused.is_empty(), "{role:?}: {refused:#?}");
        }
    }
}
