//! The changes as the timeline of the test report's page.

use apiserver::history::api::{Action, Change};
use base::order::CollectOrdered;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::text;

/// `changes` has the oldest first.
pub fn html(changes: &[Change], is_cut: bool) -> String {
    let time = |change: &Change| change.time.parse::<Timestamp>().unwrap_or_default();
    let since = changes.iter().map(time).min().unwrap_or_else(Timestamp::now);
    let users = changes.iter().map(|change| (&change.user, change.by_controller)).collect_map();
    let users = users.iter().map(|(name, is_built_in)| {
        json!({"name": name, "kind": if *is_built_in { "builtIn" } else { "client" }, "requests": 0})
    });
    let timeline = changes
        .iter()
        .map(|change| entry(change, time(change).duration_since(since).as_secs_f64()));
    let report = json!({
        "since": since.to_string(), "seconds": 0, "users": Value::from_iter(users), "timeline": Value::from_iter(timeline),
        "requests": [], "denials": [], "refusals": [], "unchangedWrites": [], "loops": [],
    });
    let dropped =
        Vec::from_iter(is_cut.then_some("Older changes are left out; --limit includes more."));
    test_clusters::report::page_of(
        &json!({"report": report, "role": "", "dropped": dropped, "isHistory": true}),
    )
}

fn entry(change: &Change, at: f64) -> Value {
    let action = match change.action {
        Action::Created => "created",
        Action::Updated => "updated",
        Action::Deleted | Action::Removed => "deleted",
    };
    let (mut entry, mut changed) = (json!(change.object), json!(change.object));
    let mut facts = vec![("Change", change.id.to_string()), ("Client", change.client.clone())];
    facts.push(("Real user", change.impersonator.clone()));
    facts.extend((change.others > 0).then(|| ("With it", text::count(change.others, "object"))));
    facts.push(("Note", text::notes(change).join("; ")));
    facts.push(("Undo", format!("coracle undo {}", change.id)));
    facts.retain(|(_, text)| !text.is_empty());
    for (name, value) in [
        ("type", json!(action)),
        ("resourceVersion", json!(change.id.to_string())),
        ("fields", json!(change.fields)),
        ("moreFields", json!(change.more_fields)),
    ] {
        changed[name] = value;
    }
    for (name, value) in [
        ("user", json!(change.user)),
        ("verb", json!(text::verb(change))),
        ("at", json!(at)),
        ("seconds", json!(0)),
        ("outcome", json!("ok")),
        ("facts", json!(facts)),
        ("changes", json!([changed])),
    ] {
        entry[name] = value;
    }
    entry
}
