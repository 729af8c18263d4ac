//! ServiceAccounts that lack a right, and bindings that grant nothing.

use apiserver::history::api::Action;
use local::quote;
use outcomes::{Call, Refusal};
use serde_json::Value;

use super::Context;
use crate::fields::{elements, is_internal, name, namespace, text, time};
use crate::finding::{Finding, Shown};
use crate::spec::strings;
use crate::words::{MAX_CANDIDATES, is_typo, list};
use crate::{Kind, Rank, Reference};

pub const BINDINGS: [Kind; 2] = [Kind::RoleBinding, Kind::ClusterRoleBinding];

pub fn check(context: &Context, findings: &mut Vec<Finding>) {
    for kind in BINDINGS {
        let own = context
            .settled(kind)
            .into_iter()
            .filter(|it| !is_internal(namespace(it)) && !name(it).contains(':'));
        for mut finding in
            own.filter_map(|binding| dangling(context, &Reference::to(kind, binding), binding))
        {
            finding.problem.rank = Rank::Warning;
            findings.push(finding);
        }
    }
}

pub fn accounts(binding: &Value) -> impl Iterator<Item = Reference> {
    let subjects =
        elements(&binding["subjects"]).iter().filter(|it| it["kind"] == "ServiceAccount");
    subjects.map(move |it| {
        Reference::new(
            Kind::ServiceAccount,
            it["namespace"].as_str().unwrap_or(namespace(binding)),
            text(it, "/name"),
        )
    })
}

fn role(binding: &Value) -> Reference {
    let kind = if binding["roleRef"]["kind"] == "Role" { Kind::Role } else { Kind::ClusterRole };
    Reference::new(kind, namespace(binding), text(binding, "/roleRef/name"))
}

fn dangling(context: &Context, subject: &Reference, binding: &Value) -> Option<Finding> {
    let state = context.state;
    let role = role(binding);
    if state.lacks(&role) {
        let mut finding = context.missing(subject, "it grants nothing: it binds", &role);
        finding.explains.extend(accounts(binding));
        // Charts bind roles of other distributions, which have a prefix such as `system:`.
        let shown = if role.name.contains(':') { Shown::WithEffects } else { Shown::Always };
        return Some(finding.shown(shown).command(&context.commands.on("describe", subject)));
    }
    // A binding often outlives its account. It is a mistake only if another account was meant.
    let absent = accounts(binding).next().filter(|it| {
        it.name != "default"
            && !is_internal(&it.namespace)
            && accounts(binding).all(|it| state.lacks(&it))
    })?;
    let typo = state
        .within(Kind::ServiceAccount, &absent.namespace)
        .take(MAX_CANDIDATES)
        .find(|it| is_typo(&absent.name, name(it)));
    let meant = typo.or_else(|| {
        context
            .other_namespaces(&absent.namespace)
            .into_iter()
            .find_map(|it| state.get(Kind::ServiceAccount, it, &absent.name))
    })?;
    Some(
        context
            .missing(subject, "it grants its role to", &absent)
            .explaining(Reference::to(Kind::ServiceAccount, meant)),
    )
}

/// The fields of a role's rule that do not cover a call, each with the value that it lacks.
fn gaps<'a>(rule: &Value, call: &'a Call) -> Vec<(&'static str, &'a str)> {
    let mut wanted = vec![
        ("apiGroups", call.group.as_str()),
        ("resources", &call.resource),
        ("verbs", &call.verb),
    ];
    wanted.retain(|(field, value)| {
        !strings(&rule[*field]).any(|given| given == "*" || given == *value)
    });
    wanted
}

fn caller(call: &Call) -> Reference {
    Reference::new(Kind::ServiceAccount, &call.namespace, &call.account)
}

/// The bindings that are in force where a call goes.
fn bindings<'a>(context: &Context<'a>, call: &Call) -> impl Iterator<Item = &'a Value> + use<'a> {
    let state = context.state;
    state
        .within(Kind::RoleBinding, &call.target_namespace)
        .chain(state.all(Kind::ClusterRoleBinding))
}

fn binds(binding: &Value, call: &Call) -> bool {
    let of_namespace = format!("system:serviceaccounts:{}", call.namespace);
    let groups = ["system:authenticated", "system:serviceaccounts", &of_namespace];
    accounts(binding).any(|account| account == caller(call))
        || elements(&binding["subjects"])
            .iter()
            .any(|subject| subject["kind"] == "Group" && groups.contains(&text(subject, "/name")))
}

/// The rules of a binding's role that hold for all objects.
fn rules<'a>(context: &Context<'a>, binding: &Value) -> impl Iterator<Item = &'a Value> + use<'a> {
    let role = context.state.find(&role(binding));
    role.into_iter()
        .flat_map(|role| elements(&role["rules"]))
        .filter(|rule| rule["resourceNames"].is_null())
}

fn is_granted(context: &Context, call: &Call) -> bool {
    let own = bindings(context, call).filter(|binding| binds(binding, call));
    own.flat_map(|binding| rules(context, binding)).any(|rule| gaps(rule, call).is_empty())
}

/// The refused calls of a pod and of its replicas, of which only a leader may call. A right that has been granted
/// since ends a refusal before the pod tries again.
pub fn refusals<'a>(context: &Context<'a>, pod: &Value) -> Vec<&'a Refusal> {
    let account = pod["spec"]["serviceAccountName"].as_str().unwrap_or("default");
    let is_own = |Refusal { call, streak }: &&Refusal| {
        call.namespace == namespace(pod)
            && call.account == account
            && context.state.get(Kind::Pod, &call.namespace, &call.pod).is_some_and(|caller| {
                streak.last_failure() >= time(caller, "/metadata/creationTimestamp")
                    && context.graph.workload(caller) == context.graph.workload(pod)
            })
    };
    context
        .state
        .evidence
        .observed
        .refusals
        .iter()
        .filter(is_own)
        .filter(|refusal| !is_granted(context, &refusal.call))
        .collect()
}

struct NearMiss {
    advice: String,
    /// The object to edit.
    object: Reference,
}

/// A rule of the account with one gap, or else the account that may have been meant.
fn near_miss(context: &Context, pod: &Value, call: &Call) -> Option<NearMiss> {
    let account = caller(call);
    let mut meant: Option<Reference> = None;
    for binding in bindings(context, call).take(MAX_CANDIDATES) {
        let is_own = accounts(binding).any(|bound| bound == account);
        for rule in rules(context, binding) {
            match gaps(rule, call).as_slice() {
                // A rule for other resources has another purpose.
                [(field, value)] if is_own && *field != "resources" => {
                    let object = role(binding);
                    let advice =
                        format!("for that, the rule in {object} needs {value:?} in its {field}");
                    return Some(NearMiss { advice, object });
                }
                [] if !is_own && account.name == "default" => {
                    meant = meant.or_else(|| {
                        accounts(binding).find(|other| {
                            other.namespace == account.namespace && !context.state.lacks(other)
                        })
                    });
                }
                _ => {}
            }
        }
    }
    let advice = format!(
        "the ServiceAccount {} has that right, but is not the pod's serviceAccountName",
        meant?.name
    );
    Some(NearMiss { advice, object: context.graph.workload(pod) })
}

/// The account's roles, and the bindings that were changed or deleted, whose former subjects a list of changes lacks.
fn suspects(context: &Context, call: &Call) -> Vec<Reference> {
    let own = bindings(context, call)
        .filter(|binding| accounts(binding).any(|account| account == caller(call)));
    let changes = context.state.evidence.changes.iter().flat_map(crate::guess::parts);
    let edited = changes.filter(|change| change.action != Action::Created).filter_map(|change| {
        let object = &change.object;
        let kind = BINDINGS.into_iter().find(|kind| kind.name() == object.kind)?;
        (!kind.is_namespaced() || object.namespace == call.target_namespace)
            .then(|| Reference::new(kind, &object.namespace, &object.name))
    });
    own.map(role).chain(edited).collect()
}

/// The command grants nothing. A pod chooses its calls, and must not put a grant into an administrator's hands.
pub fn denied(context: &Context, pod: &Value, refusal: &Refusal) -> Finding {
    let call = &refusal.call;
    let account = caller(call);
    let place = match call.target_namespace.as_str() {
        "" => "the whole cluster".to_owned(),
        namespace => format!("the namespace {namespace}"),
    };
    // As kubectl takes it: `deployments.apps/scale`.
    let mut resource = call.resource.clone();
    if !call.group.is_empty() {
        resource
            .insert_str(resource.find('/').unwrap_or(resource.len()), &format!(".{}", call.group));
    }
    let mut message =
        format!("its ServiceAccount {} may not {} {resource} in {place}", account.name, call.verb);
    if BINDINGS.iter().all(|kind| context.state.is_read(*kind)) {
        let state = context.state;
        let bindings = state
            .within(Kind::RoleBinding, namespace(pod))
            .chain(state.all(Kind::ClusterRoleBinding));
        let own = bindings.filter(|binding| accounts(binding).any(|bound| bound == account));
        message += &format!("; its roles are: {}", list(own.map(role)));
    }
    let user = quote(&format!("system:serviceaccount:{}:{}", account.namespace, account.name));
    let mut command = format!(
        "{} auth can-i --list --as {user} -n {}",
        context.commands.kubectl,
        quote(&account.namespace)
    );
    if let Some(NearMiss { advice, object }) = near_miss(context, pod, call) {
        message += &format!("; {advice}");
        command = context.commands.on("edit", &object);
    }
    // Other servers, and the pods that this one has replaced, may have met the refusal earlier.
    let mut streak = refusal.streak;
    for other in &context.state.evidence.observed.refusals {
        if (Call { pod: call.pod.clone(), ..other.call.clone() }) == *call {
            streak.merge(other.streak);
        }
    }
    context
        .mistake(&Reference::to(Kind::Pod, pod), "Forbidden", &message)
        .keyed(format!("{account} is denied"))
        .command(&command)
        .during(&streak)
        .suspecting(suspects(context, call))
        .depending_on([account])
}
