//! Services that lead to no pod.

use std::collections::HashSet;

use serde_json::Value;

use super::{isolation, ports};
use crate::fields::{elements, is_internal, name, namespace, text};
use crate::finding::{Finding, Shown};
use crate::graph::{Member, WORKLOADS};
use crate::rules::{Context, GRACE, SLOW_START};
use crate::spec::{has_address, holds, is_owned, pairs, template};
use crate::words::{self, MAX_CANDIDATES, is_similar, is_typo};
use crate::{Kind, Rank, Reference};

/// Labels that controllers put on pods, and that no template has.
const LABELS_OF_CONTROLLERS: [&str; 5] = [
    "statefulset.kubernetes.io/pod-name",
    "apps.kubernetes.io/pod-index",
    "batch.kubernetes.io/job-name",
    "job-name",
    "rollouts-pod-template-hash",
];

pub fn check(context: &Context, findings: &mut Vec<Finding>) {
    let state = context.state;
    let filled =
        state.all(Kind::EndpointSlice).filter(|slice| !elements(&slice["endpoints"]).is_empty());
    let with_endpoints: HashSet<_> = filled
        .map(|it| (namespace(it), text(it, "/metadata/labels/kubernetes.io~1service-name")))
        .collect();
    for service in
        state.all(Kind::Service).filter(|it| state.is_read(Kind::Pod) && !context.is_leaving(it))
    {
        let subject = Reference::to(Kind::Service, service);
        let has_endpoints = with_endpoints.contains(&(namespace(service), name(service)));
        let pods = context.graph.selected(service);
        let is_up = pods.iter().any(|pod| holds(pod, "Ready"));
        if context.age(service) < GRACE {
            findings.extend((!is_up).then(|| context.link(&subject, Vec::new())));
            continue;
        }
        if service["spec"]["type"] == "ExternalName" {
            findings.extend(dangling_alias(context, service));
        } else if pairs(&service["spec"]["selector"]).next().is_none() {
            let finding = context.mistake(
                &subject,
                "NoEndpoints",
                "it has no selector, and nobody has given it endpoints",
            );
            findings.extend(
                (!has_endpoints && state.is_read(Kind::EndpointSlice))
                    .then(|| finding.shown(Shown::WithEffects)),
            );
        } else if is_up {
            findings.extend(
                ports::forgotten_udp(context, service).or_else(|| closed(context, service)),
            );
        } else if !pods.is_empty() {
            let own = pods.iter().map(|pod| Reference::to(Kind::Pod, pod));
            findings.push(context.link(
                &subject,
                own.chain(pods.iter().map(|pod| context.graph.workload(pod))).collect(),
            ));
        } else if state.is_read(Kind::Deployment) {
            findings.extend(without_pods(context, service));
        }
        findings.extend(without_address(context, service));
    }
}

/// Charts often list ports that are switched off, so a Service without a route counts only if no port works.
fn closed(context: &Context, service: &Value) -> Option<Finding> {
    let all = elements(&service["spec"]["ports"]).iter();
    let dead: Option<Vec<Finding>> =
        all.map(|port| ports::dead_end(context, service, port)).collect();
    let finding = dead
        .and_then(|dead| dead.into_iter().next())
        .or_else(|| isolation::closed_service(context, service))?;
    let may_be_unused = service["spec"]["clusterIP"] == "None" || is_auxiliary(service);
    Some(if may_be_unused && finding.shown == Shown::Always {
        finding.shown(Shown::WithEffects)
    } else {
        finding
    })
}

/// True for the Services that operators and monitoring keep in case they are needed.
fn is_auxiliary(service: &Value) -> bool {
    is_owned(service) || is_internal(namespace(service)) || name(service).contains("metrics")
}

fn without_pods(context: &Context, service: &Value) -> Option<Finding> {
    let subject = Reference::to(Kind::Service, service);
    let members = context.graph.behind(service);
    if members.is_empty() {
        return Some(unmatched(context, service));
    }
    if members.iter().all(|it| matches!(it.kind, Kind::Job | Kind::CronJob)) {
        return None;
    }
    let mut workloads = members.iter().filter(|it| it.kind != Kind::Pod);
    if members[0].kind == Kind::Pod || workloads.any(|it| it.object["spec"]["replicas"] != 0) {
        return Some(context.link(&subject, members.iter().map(Member::reference).collect()));
    }
    let workload = members[0].reference();
    let message = format!("it is scaled to 0, so the Service {} has no pods", subject.name);
    let command = context.commands.on("scale", &workload) + " --replicas 1";
    let finding = context.finding(Rank::Warning, &workload, "ScaledToZero", &message);
    let finding = Finding { may_be_parked: true, ..finding.keyed(format!("{workload} is idle")) };
    Some(finding.command(&command).explaining(subject).shown(Shown::WithEffects))
}

/// The workload whose pods a Service has selected, if the history has its deletion.
fn deleted_workload(context: &Context, service: &Value) -> Option<Reference> {
    let selector = &service["spec"]["selector"];
    let formers = context.state.evidence.former_states.iter().filter_map(|(id, former)| {
        let kind =
            Kind::from_name(text(former, "/kind")).filter(|kind| WORKLOADS.contains(kind))?;
        let labels = &template(kind, former)["metadata"]["labels"];
        let is_selected = namespace(former) == namespace(service)
            && pairs(selector).all(|(key, value)| labels[key] == value);
        let workload = Reference::to(kind, former);
        (is_selected && !is_owned(former) && context.state.lacks(&workload))
            .then_some((id, workload))
    });
    formers.max().map(|(_, workload)| workload)
}

fn unmatched(context: &Context, service: &Value) -> Finding {
    let subject = Reference::to(Kind::Service, service);
    let selector = &service["spec"]["selector"];
    let start = format!("its selector {} matches no pod", words::labels(selector));
    let elsewhere = || {
        context
            .other_namespaces(&subject.namespace)
            .into_iter()
            // With a Service of its own, it is another copy of the application.
            .filter(|other| context.state.get(Kind::Service, other, &subject.name).is_none())
            .find_map(|other| context.graph.labelled(other, selector).first().copied())
    };
    let finding = if let Some(deleted) = deleted_workload(context, service) {
        let message = format!("{deleted} was deleted, so {start}");
        context
            .finding(Rank::Configuration, &subject, "SelectorMatchesNoPod", &message)
            .suspecting([deleted])
    } else if let Some(meant) = nearest(context, service, selector).or_else(elsewhere) {
        let workload = meant.reference();
        let place = if workload.namespace == subject.namespace {
            ""
        } else {
            ", but is in another namespace"
        };
        let message = format!(
            "{start}; {workload} has the pod labels {}{place}",
            words::labels(meant.labels)
        );
        // A lookalike in another namespace is a hint, but its changes have no way to this Service.
        let suspect = place.is_empty().then_some(workload);
        context.mistake(&subject, "SelectorMatchesNoPod", &message).suspecting(suspect)
    } else {
        context
            .finding(
                Rank::Warning,
                &subject,
                "SelectorMatchesNoPod",
                &format!("{start}, and no workload makes one"),
            )
            .explaining(subject.clone())
    };
    let pods_come_and_go = pairs(selector).any(|(key, _)| LABELS_OF_CONTROLLERS.contains(&key));
    finding.shown(if pods_come_and_go || is_auxiliary(service) {
        Shown::WithEffects
    } else {
        Shown::Always
    })
}

/// The workload or pod whose labels or name come closest to a selector of `object`.
pub fn nearest<'a>(context: &Context<'a>, object: &Value, selector: &Value) -> Option<Member<'a>> {
    let score = |member: &Member| {
        let of_labels = pairs(selector).map(|(key, value)| match member.labels[key].as_str() {
            Some(own) if own == value || is_typo(value, own) => 2,
            Some(own) => usize::from(is_similar(value, own)),
            None => usize::from(pairs(member.labels).any(|(_, own)| own == value)),
        });
        of_labels.sum::<usize>() + usize::from(is_similar(name(object), name(member.object)))
    };
    let candidates = context.graph.members(namespace(object)).iter().take(MAX_CANDIDATES);
    candidates.rev().filter(|it| score(it) > 0).max_by_key(|it| score(it)).copied()
}

fn dangling_alias(context: &Context, service: &Value) -> Option<Finding> {
    let (name, namespace) =
        text(service, "/spec/externalName").split_once(".svc.cluster.local")?.0.split_once('.')?;
    let target = Reference::new(Kind::Service, namespace, name);
    (!namespace.contains('.') && context.state.lacks(&target)).then(|| {
        context.missing(&Reference::to(Kind::Service, service), "its externalName is", &target)
    })
}

fn without_address(context: &Context, service: &Value) -> Option<Finding> {
    let has_own = !elements(&service["spec"]["externalIPs"]).is_empty();
    if service["spec"]["type"] != "LoadBalancer" || has_address(service) || has_own {
        return None;
    }
    let told = context.events(service).first().map(|event| text(event, "/message"));
    let why = told
        .or((context.age(service) > SLOW_START).then_some("no load balancer has given it one"))?;
    Some(
        context
            .finding(
                Rank::Warning,
                &Reference::to(Kind::Service, service),
                "NoAddress",
                &format!("it has no external address: {why}"),
            )
            .keyed(format!("no address: {why}")),
    )
}
