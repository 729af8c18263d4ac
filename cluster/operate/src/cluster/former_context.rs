//! The context to which kubectl returns when a cluster is deleted.
//!
//! Each of our contexts names the one that it has replaced, in an extension that kubectl preserves. The names form a
//! chain, which stays whole in whichever order the clusters are deleted.

use local::kubernetes::{elements, text};
use serde_json::{Value, json};

const EXTENSION: &str = "coracle.io/former-context";

/// Notes the current context in the context `name`, which is about to replace it.
pub fn remember(config: &mut Value, name: &str) {
    let current = text(config, "/current-context").to_owned();
    if !current.is_empty() && current != name {
        for context in contexts(config).filter(|context| context["name"] == name) {
            set(context, Some(&current));
        }
    }
}

/// Takes the context `name` out of the chain, and returns the one before it.
pub fn hand_on(config: &mut Value, name: &str) -> Option<String> {
    let leaving = elements(&config["contexts"]).iter().find(|context| context["name"] == name);
    let former = leaving.and_then(get).map(str::to_owned);
    for context in contexts(config).filter(|context| get(context) == Some(name)) {
        let inherited = former.as_deref().filter(|former| context["name"] != *former);
        set(context, inherited);
    }
    former
}

fn contexts(config: &mut Value) -> impl Iterator<Item = &mut Value> {
    config.get_mut("contexts").and_then(Value::as_array_mut).into_iter().flatten()
}

fn get(context: &Value) -> Option<&str> {
    let extensions = elements(&context["context"]["extensions"]);
    extensions.iter().find(|one| one["name"] == EXTENSION)?["extension"]["name"].as_str()
}

fn set(context: &mut Value, former: Option<&str>) {
    let Some(fields) = context.get_mut("context").and_then(Value::as_object_mut) else { return };
    let mut extensions = elements(&fields.remove("extensions").unwrap_or_default()).to_vec();
    extensions.retain(|one| one["name"] != EXTENSION);
    extensions.extend(former.map(|name| json!({"name": EXTENSION, "extension": {"name": name}})));
    if !extensions.is_empty() {
        fields.insert("extensions".to_owned(), extensions.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chain_stays_whole_in_any_order_of_deletion() {
        // The contexts in the order of their use, those that are deleted, and what each hands on.
        for (used, deleted, expected) in [
            ("a b c", "c b a", "b a -"),
            ("a b c", "b c", "a a"),
            ("a b b", "b", "a"),
            ("a b a", "b a", "a -"),
        ] {
            let all = ["a", "b", "c"].map(|name| json!({"name": name, "context": {}}));
            let mut config = json!({"contexts": all});
            for name in used.split(' ') {
                remember(&mut config, name);
                config["current-context"] = name.into();
            }
            let hand_on = |name| hand_on(&mut config, name).unwrap_or_else(|| "-".to_owned());
            let handed: Vec<String> = deleted.split(' ').map(hand_on).collect();
            assert_eq!(handed.join(" "), expected, "{used}, {deleted}");
        }
    }
}
