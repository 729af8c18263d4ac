use apiserver::intercept::{Check, Exchange, Request, Write};
use bytes::Bytes;
use serde_json::json;

use super::super::model::Run;
use super::super::text::{summary, whole};
use super::*;

const START: SystemTime = SystemTime::UNIX_EPOCH;

/// A successful request about the object `web`. The user's name tells its kind.
fn exchange(millis: u64, user: &str, verb: &str, resource: &str) -> Exchange {
    let request = Request {
        user: user.into(),
        is_component: user.starts_with("system:"),
        is_administrator: user == "admin",
        verb: verb.into(),
        group: if resource == "leases" { "coordination.k8s.io".into() } else { String::new() },
        resource: resource.into(),
        namespace: "shop".into(),
        name: "web".into(),
        ..Request::default()
    };
    Exchange {
        request,
        began: START + Duration::from_millis(millis),
        took: Duration::ZERO,
        code: 200,
        message: String::new(),
        causes: Vec::new(),
        checks: Vec::new(),
        bound_role: None,
        faults: Vec::new(),
        is_denied: false,
        changed_nothing: false,
        writes: Vec::new(),
    }
}

fn stored(data: &Value) -> Option<Bytes> {
    let metadata = json!({"name": "web", "namespace": "shop"});
    let object = json!({"apiVersion": "v1", "kind": "Thing", "metadata": metadata, "data": data});
    Some(objects::object::encode(&object).into())
}

fn update(millis: u64, user: &str, resource: &str) -> Exchange {
    let (previous, value) = (stored(&json!({"at": "old"})), stored(&json!({"at": "new"})));
    let writes = vec![Write { key: Bytes::new(), revision: 7, previous, value }];
    Exchange { writes, ..exchange(millis, user, "update", resource) }
}

fn report(exchanges: impl IntoIterator<Item = Exchange>) -> Report {
    let mut record = Record::new(START);
    for exchange in exchanges {
        record.add(exchange.into());
    }
    record.report(START + Duration::from_secs(60))
}

#[test]
fn a_loop_is_a_quick_run_of_writes_that_the_test_has_not_caused() {
    // The pause, the writer, who else writes after each write, the resource, and the length of the loop.
    let rows = [
        (100, "controller", None, "configmaps", Some(12)),
        (100, "controller", Some("system:other"), "configmaps", Some(12)),
        (3000, "controller", None, "configmaps", None),
        (100, "controller", Some("admin"), "configmaps", None),
        (100, "controller", None, "leases", None),
        (100, "system:own", None, "configmaps", None),
    ];
    for (pause, user, other, resource, expected) in rows {
        let round =
            |n: u64| [user].into_iter().chain(other).map(move |by| update(n * pause, by, resource));
        let loops = report((0..12).flat_map(round)).loops;
        let found = loops.iter().find(|found| found.user == user);
        assert_eq!(found.map(|found| found.writes), expected, "{pause} {other:?} {resource}");
        if let Some(found) = found {
            assert_eq!(found.fields, ["data.at"]);
            assert_eq!(found.others, Vec::from_iter(other));
        }
    }
}

#[test]
fn counts_and_findings_outlast_the_timeline() {
    let denied =
        Exchange { code: 403, is_denied: true, ..exchange(0, "controller", "get", "secrets") };
    let reads = (0..MAX_ENTRIES + 4).map(|_| exchange(1, "controller", "get", "pods"));
    let report = report([denied].into_iter().chain(reads));
    assert_eq!((report.timeline.len(), report.dropped.entries), (MAX_ENTRIES, 5));
    assert_eq!(report.users[0].requests, MAX_ENTRIES as u64 + 5);
    assert_eq!(report.denials[0].action.to_string(), "controller: get secrets in shop");
    assert!(whole(&report).contains("5 oldest entries were dropped"));
}

#[test]
fn large_entries_are_dropped_by_their_size() {
    let mut record = Record::new(START);
    let entry = Entry { message: "x".repeat(MAX_BYTES / 4), ..Entry::default() };
    for _ in 0..5 {
        record.append(entry.clone());
    }
    assert_eq!((record.timeline.len(), record.dropped_entries), (3, 2));
}

#[test]
fn a_full_table_of_counts_keeps_the_totals() {
    let mut record = Record::new(START);
    let filler =
        |n: usize| (Action { user: n.to_string(), ..Action::default() }, Numbers::default());
    record.counts.rows.extend((0..MAX_ROWS).map(filler));
    for resource in ["pods", "services"] {
        record.add(exchange(0, "controller", "get", resource).into());
    }
    assert_eq!((record.users()[0].requests, record.counts.refused), (2, 2));
    assert_eq!(record.counts.rows.len(), MAX_ROWS + 1);
}

#[test]
fn permissions_include_further_rights_and_widen_with_many_namespaces() {
    let check = |verb, is_allowed| Check {
        right: exchange(0, "controller", verb, "pods").request,
        is_allowed,
    };
    let applied = Exchange {
        checks: vec![check("create", true), check("approve", false)],
        ..exchange(0, "controller", "patch", "pods")
    };
    let refused = Exchange {
        code: 403,
        checks: vec![check("delete", false)],
        ..update(0, "controller", "pods")
    };
    let everywhere = (0..9).map(|n| {
        let mut get = exchange(0, "controller", "get", "pods");
        get.request.namespace = format!("test-{n}");
        get
    });
    let mut discovery = exchange(0, "controller", "get", "");
    discovery.request.path = "/apis/apps/v1".into();
    let report = report([applied, refused, discovery].into_iter().chain(everywhere));
    let rights = report.permissions.iter().map(|right| format!("{} {}", right.verb, right.target));
    let expected = [
        "create pods in shop",
        "delete pods in shop",
        "get pods",
        "patch pods in shop",
        "update pods in shop",
    ];
    assert_eq!(Vec::from_iter(rights), expected);
    assert_eq!(report.denials[0].action.to_string(), "controller: delete pods in shop");
}

#[test]
fn no_value_of_a_secret_is_kept() {
    let message = "Invalid value: \"new\"".to_owned();
    let invalid = Exchange { code: 422, message, ..exchange(0, "admin", "patch", "secrets") };
    let json = json!(report([update(0, "admin", "secrets"), invalid])).to_string();
    assert!(json.contains("data.at") && !json.contains("old") && !json.contains("new"), "{json}");
}

#[test]
fn the_summary_has_denials_and_changes_and_nothing_that_steers_a_terminal() {
    let denied = Exchange { code: 403, is_denied: true, ..exchange(0, "a\x1b[2J", "get", "pods") };
    let report =
        report([denied, update(1500, "admin", "configmaps"), update(1600, "admin", "leases")]);
    let sent: Report = serde_json::from_value(json!(report)).expect("its own JSON");
    assert_eq!(sent, report);
    let text = summary(&report);
    let lines =
        Vec::from_iter(text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ")));
    let expected = [
        "Denied requests",
        "USER VERB RESOURCE COUNT",
        "a\u{fffd}[2J get pods in shop 1",
        "",
        "Changes",
        "1.500s admin updated configmaps shop/web",
        "data.at: \"old\" -> \"new\"",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn refused_writes_make_a_loop_unless_a_fault_has_refused_them() {
    for (verb, name, code, fault, is_loop) in [
        ("create", "web", 409, None, true),
        ("create", "", 422, None, true),
        ("delete", "web", 404, None, true),
        ("patch", "web", 403, None, true),
        ("update", "web", 409, Some("conflict"), false),
        ("get", "web", 404, None, false),
    ] {
        let faults = fault.into_iter().map(String::from).collect();
        let mut refused = Exchange {
            code,
            faults,
            is_denied: code == 403,
            ..exchange(0, "controller", verb, "pods")
        };
        refused.request.name = name.into();
        let text = summary(&report(vec![refused; 12]));
        assert_eq!(text.contains(&format!("(12 refused: {code})")), is_loop, "{verb}: {text}");
    }
}

#[test]
fn the_texts_tell_the_restarts_of_the_controller() {
    let mut record = Record::new(START);
    record.add_downtime(START, Duration::ZERO, Some(77));
    let mut report = record.report(START);
    assert!(summary(&report).contains("ended with code 77"));
    let downtimes = std::mem::take(&mut report.downtimes);
    report.run = Some(Run {
        downtimes,
        verdict: "Passed".into(),
        controller_log: "panic".into(),
        ..Run::default()
    });
    let text = whole(&report);
    assert!(["code 77", "Passed", "panic"].iter().all(|part| text.contains(part)), "{text}");
}

#[test]
fn bind_is_needed_only_for_a_lasting_role_with_further_rights() {
    let create = |user, resource| {
        let object = json!({
            "apiVersion": "v1", "kind": "Thing", "metadata": {"name": "web", "namespace": "shop"},
            "roleRef": {"kind": "Role", "name": "web"},
        });
        let value = Some(objects::object::encode(&object).into());
        let mut created = exchange(0, user, "create", resource);
        created.request.group = "rbac.authorization.k8s.io".into();
        created.writes.push(Write { key: Bytes::new(), revision: 7, previous: None, value });
        created
    };
    // The role's verb, whether the test has made the role, where the controller gets pods, and all its verbs.
    for (verb, is_made, namespace, expected) in [
        ("get", false, "shop", "get create"),
        ("get", false, "", "get create"),
        ("get", false, "other", "get create bind"),
        ("delete", false, "shop", "get create bind"),
        ("delete", true, "shop", "delete get create"),
    ] {
        let role = json!({"rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": [verb]}]});
        let binding = Exchange { bound_role: Some(role), ..create("controller", "rolebindings") };
        let mut get = exchange(0, "controller", "get", "pods");
        get.request.namespace = namespace.into();
        let made = is_made.then(|| create("admin", "roles"));
        let mut report = report(made.into_iter().chain([binding, get]));
        report.keep("controller");
        let verbs: Vec<_> = report.permissions.iter().map(|right| right.verb.as_str()).collect();
        assert_eq!(verbs.join(" "), expected, "{verb} {is_made} {namespace}");
    }
}
