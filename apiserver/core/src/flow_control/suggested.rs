//! Upstream's suggested priority levels and FlowSchemas.

use resources::resource::flowcontrol::GROUP;
use serde_json::{Value, json};

/// Name, shares, lendable percent, queues, hand size.
const LEVELS: [(&str, u8, u8, u8, u8); 6] = [
    ("leader-election", 10, 0, 16, 4),
    ("node-high", 40, 25, 64, 6),
    ("system", 30, 33, 64, 6),
    ("workload-high", 40, 50, 128, 6),
    ("workload-low", 100, 90, 128, 6),
    ("global-default", 20, 50, 128, 6),
];

#[derive(Clone, Copy)]
enum Subject {
    User(&'static str),
    Group(&'static str),
    SystemAccounts,
}

use Subject::{Group, SystemAccounts, User};

const EVERYONE: &[Subject] = &[Group("system:unauthenticated"), Group("system:authenticated")];
const NODES: &[Subject] = &[Group("system:nodes")];
const CONTROLLERS: Subject = User("system:kube-controller-manager");
const SCHEDULER: Subject = User("system:kube-scheduler");

/// Name, precedence, level, subjects.
const SCHEMAS: [(&str, u16, &str, &[Subject]); 9] = [
    ("probes", 2, "exempt", EVERYONE),
    ("system-leader-election", 100, "leader-election", &[CONTROLLERS, SCHEDULER, SystemAccounts]),
    ("system-node-high", 400, "node-high", NODES),
    ("system-nodes", 500, "system", NODES),
    ("kube-controller-manager", 800, "workload-high", &[CONTROLLERS]),
    ("kube-scheduler", 800, "workload-high", &[SCHEDULER]),
    ("kube-system-service-accounts", 900, "workload-high", &[SystemAccounts]),
    ("service-accounts", 9000, "workload-low", &[Group("system:serviceaccounts")]),
    ("global-default", 9900, "global-default", EVERYONE),
];

/// The objects, each with the plural of its resource.
pub fn suggested() -> Vec<(&'static str, Value)> {
    let object = |kind: &str, name: &str, spec: Value| {
        json!({"apiVersion": format!("{GROUP}/v1"), "kind": kind, "spec": spec,
            "metadata": {"name": name, "annotations": {"apf.kubernetes.io/autoupdate-spec": "true"}}})
    };
    let levels = LEVELS.iter().map(|(name, shares, lendable, queues, hand)| {
        let queuing = json!({"queues": queues, "handSize": hand, "queueLengthLimit": 50});
        let spec = json!({"type": "Limited", "limited": {"nominalConcurrencyShares": shares,
            "lendablePercent": lendable, "limitResponse": {"type": "Queue", "queuing": queuing}}});
        ("prioritylevelconfigurations", object("PriorityLevelConfiguration", name, spec))
    });
    let schemas = SCHEMAS.iter().map(|&(name, precedence, level, subjects)| {
        let mut rule = requests(level);
        rule["subjects"] = subjects.iter().map(subject).collect();
        let mut spec = json!({"matchingPrecedence": precedence, "rules": [rule],
            "priorityLevelConfiguration": {"name": level}});
        if level != "exempt" {
            let by = if level == "workload-high" { "ByNamespace" } else { "ByUser" };
            spec["distinguisherMethod"] = json!({"type": by});
        }
        ("flowschemas", object("FlowSchema", name, spec))
    });
    levels.chain(schemas).collect()
}

fn subject(subject: &Subject) -> Value {
    match subject {
        User(name) => json!({"kind": "User", "user": {"name": name}}),
        Group(name) => json!({"kind": "Group", "group": {"name": name}}),
        SystemAccounts => json!({"kind": "ServiceAccount",
            "serviceAccount": {"namespace": "kube-system", "name": "*"}}),
    }
}

/// The requests that are sent to a level.
fn requests(level: &str) -> Value {
    let paths = |verb: &str, paths: &[&str]| json!([{"verbs": [verb], "nonResourceURLs": paths}]);
    let leases = |verbs: &[&str]| {
        json!({"verbs": verbs, "apiGroups": ["coordination.k8s.io"], "resources": ["leases"],
            "namespaces": ["*"]})
    };
    let all_of = |group: &str, resources: &[&str]| {
        json!({"verbs": ["*"], "apiGroups": [group], "resources": resources, "namespaces": ["*"],
            "clusterScope": true})
    };
    match level {
        "exempt" => json!({"nonResourceRules": paths("get", &["/healthz", "/readyz", "/livez"])}),
        "leader-election" => json!({"resourceRules": [leases(&["get", "create", "update"])]}),
        "node-high" => {
            json!({"resourceRules": [all_of("", &["nodes", "nodes/status"]), leases(&["*"])]})
        }
        _ => {
            json!({"resourceRules": [all_of("*", &["*"])], "nonResourceRules": paths("*", &["*"])})
        }
    }
}
