//! APIServices: the condition `Available`, which those of this server have at once.

use objects::fields::{has, items};
use serde_json::{Value, json};

use super::{Context, Hooks};
use crate::clock::time_text;

/// Status, reason and message of the condition.
pub type Verdict<'a> = (&'a str, &'a str, &'a str);

pub const LOCAL: Verdict<'_> = ("True", "Local", "Local APIServices are always available");

pub struct ApiServiceHooks;

impl Hooks for ApiServiceHooks {
    fn prepare_for_create(&self, api: &mut Value, context: &Context<'_>) {
        if !has(api, "spec.service") {
            api["status"] = json!({"conditions": conditions(api, LOCAL, &time_text(context.now))});
        }
    }
}

/// The object's conditions with this verdict; `None` if it has that already.
pub fn conditions(api: &Value, (status, reason, message): Verdict<'_>, now: &str) -> Option<Value> {
    let mut conditions = items(api, "status.conditions").to_vec();
    let mut new = json!({"type": "Available", "status": status, "reason": reason,
        "message": message, "lastTransitionTime": now});
    match conditions.iter_mut().find(|known| known["type"] == "Available") {
        None => conditions.push(new),
        Some(known) => {
            if known["status"] == status {
                new["lastTransitionTime"] = known["lastTransitionTime"].clone();
            }
            if *known == new {
                return None;
            }
            *known = new;
        }
    }
    Some(conditions.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_conditions_stay_and_the_time_follows_the_status() {
        let mut api = json!({"status": {"conditions": [{"type": "Other"}]}});
        for (verdict, now, since) in
            [(("False", "A", ""), "1", "1"), (("False", "B", ""), "2", "1"), (LOCAL, "3", "3")]
        {
            let next = conditions(&api, verdict, now).unwrap();
            assert_eq!([&next[0]["type"], &next[1]["lastTransitionTime"]], ["Other", since]);
            api["status"]["conditions"] = next;
            assert_eq!(conditions(&api, verdict, "later"), None);
        }
    }
}
