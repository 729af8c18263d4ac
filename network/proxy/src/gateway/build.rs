//! The Gateways' part of a pass.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use client::ObjectKey;
use client::placement::label_selector;
use kube::Resource;
use kube::core::ApiResource;
use serde_json::{Value, json};

use super::attachment::Attacher;
use super::caches::{Kind, Objects};
use super::classes::{STAND_IN, is_marked, is_ours};
use super::conditions::{Condition, flaw, settle};
use super::features::FEATURES;
use super::front::{Assembly, Front, orphan_status, set_status};
use super::placement::{Placer, PortBudget};
use super::policies::Policies;
use super::ports::Port;
use super::views::{
    Class, ClassStatus, Gateway, GatewayStatus, List, Namespaces, ParentStatus, Route,
};
use super::{CLASS, CONTROLLER, GROUP};
use crate::edge::budget::Expressions;
use crate::edge::build::Pass;
use crate::edge::visit::Door;
use crate::edge::writes::Write;
use crate::edge::{Config, HTTP, HTTPS};
use crate::objects::{internal_addresses, label, name, namespace};

/// The label of the nodes of servers.
const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";

pub struct Context<'a, 'b> {
    pub pass: &'a mut Pass<'b>,
    pub objects: &'a Objects,
    pub ports: PortBudget,
}

/// The results of a pass for the API.
#[derive(Default)]
pub struct Report {
    pub fronts: Vec<Front>,
    /// Those that are the same on every server.
    pub writes: Vec<Write>,
    /// The routes with a condition that is not as it should be.
    pub flawed: Vec<(Kind, Arc<Route>, List<ParentStatus>)>,
}

impl Context<'_, '_> {
    /// `homes` are the namespaces of the parent and of the object that wants to join it.
    pub fn allows(&self, allowed: &Namespaces, usual: &str, homes: (&str, &str)) -> bool {
        match allowed.from.as_deref().unwrap_or(usual) {
            "All" => true,
            "Same" => homes.0 == homes.1,
            "Selector" => {
                let both = label_selector(allowed.selector.as_ref())
                    .ok()
                    .zip(self.objects.namespaces.find("", homes.1));
                both.is_some_and(|(selector, home)| selector.matches(|key| label(&*home, key)))
            }
            _ => false,
        }
    }

    pub fn status(
        &self,
        kind: Kind,
        object: &impl Resource<DynamicType = ApiResource>,
        patch: Value,
    ) -> Write {
        Write::status(object, &self.objects.resources[&kind], patch)
    }

    fn set_write(&self, set: &Gateway, status: &GatewayStatus) -> Option<Write> {
        let patch =
            || json!({"status": {"conditions": status.conditions, "listeners": status.listeners}});
        (*status != set.status).then(|| self.status(Kind::Set, set, patch()))
    }
}

impl Objects {
    pub fn is_of_server(&self, config: &Config, address: &IpAddr) -> bool {
        *address == config.address
            || self.nodes.list().iter().any(|node| {
                label(&**node, CONTROL_PLANE).is_some()
                    && internal_addresses(node).contains(address)
            })
    }
}

/// `expressions` has an entry for each route.
pub fn build(
    pass: &mut Pass<'_>,
    objects: &Objects,
    expressions: &[Expressions],
) -> (HashMap<Door, Port>, Report) {
    let context = &mut Context { pass, objects, ports: PortBudget::default() };
    let mut report = Report { writes: class_writes(context), ..Report::default() };
    let mut attacher = assemble(context, &mut report.writes);
    for ((kind, route), expressions) in objects.routes.iter().zip(expressions) {
        let parents = attacher.attach(context, (*kind, route), expressions);
        if parents != route.status.parents {
            report.writes.push(context.status(
                *kind,
                &**route,
                json!({"status": {"parents": parents}}),
            ));
        }
        if parents.iter().flat_map(|parent| &parent.conditions).any(Condition::is_fault_of_route) {
            report.flawed.push((*kind, route.clone(), parents));
        }
    }
    report.writes.extend(attacher.policies.writes(context));
    let (mut placer, config) = (Placer::default(), context.pass.config);
    let is_of_server = |address: &_| objects.is_of_server(config, address);
    for mut assembly in attacher.assemblies {
        super::automatic::certify(context, &mut assembly);
        let sets = assembly.owners.iter().filter(|owner| owner.kind == Kind::Set);
        report.writes.extend(
            sets.filter_map(|it| {
                context.set_write(it.object, &it.status(assembly.refusal.as_ref()))
            }),
        );
        let front = assembly.front();
        let mut front = Front { placement: placer.place(config, is_of_server, assembly), ..front };
        let owner = &context.pass.objects.owner;
        let has_http_port = [HTTP, HTTPS].iter().any(|port| front.placement.ports.contains(port));
        if owner.is_traefik() && has_http_port && !config.has_pool {
            let message =
                owner.problem().unwrap_or_else(|| format!("{owner} has the ports 80 and 443"));
            front.obstacle.get_or_insert(flaw("AddressNotUsable", message));
        }
        report.fronts.push(front);
    }
    (placer.ports, report)
}

/// Our Gateways, with the ListenerSets that they allow.
fn assemble<'a>(context: &mut Context<'a, '_>, writes: &mut Vec<Write>) -> Attacher<'a> {
    let (objects, mut assemblies, mut parents) = (context.objects, Vec::new(), HashMap::new());
    for gateway in &objects.gateways {
        if objects.serves(gateway) {
            parents.insert((Kind::Gateway, ObjectKey::of(&**gateway)), (assemblies.len(), Some(0)));
            assemblies.push(Assembly::new(context, objects.class_of(gateway), gateway));
        }
    }
    for set in &objects.sets {
        let (reference, home) = (&set.spec.parent_ref, namespace(&**set));
        let parent = parents.get(&(Kind::Gateway, reference.key(home)));
        let is_gateway =
            reference.kind_in(GROUP, Kind::Gateway.name()) == Some(Kind::Gateway.name());
        let Some(&(at, _)) = parent.filter(|_| is_gateway) else {
            writes.extend(orphan_status(set).and_then(|status| context.set_write(set, &status)));
            continue;
        };
        let assembly = &mut assemblies[at];
        let allowed = &assembly.gateway.spec.allowed_listeners.namespaces;
        let is_allowed = context.allows(allowed, "None", (namespace(&**assembly.gateway), home));
        parents.insert(
            (Kind::Set, ObjectKey::of(&**set)),
            (at, is_allowed.then_some(assembly.owners.len())),
        );
        if is_allowed {
            assembly.add(context, Kind::Set, set);
        } else {
            let refusal = flaw(
                "NotAllowed",
                "the Gateway's spec.allowedListeners does not have this namespace",
            );
            writes.extend(context.set_write(set, &set_status(set, Some(&refusal))));
        }
    }
    Attacher { assemblies, parents, policies: Policies::read(context), entries: HashMap::new() }
}

fn class_writes(context: &Context<'_, '_>) -> Vec<Write> {
    let Objects { resources, classes, .. } = context.objects;
    let Some(resource) = resources.get(&Kind::Class) else { return Vec::new() };
    let mut writes = Vec::new();
    if classes.iter().all(|class| name(&**class) != CLASS) {
        let class = json!({
            "apiVersion": resource.api_version,
            "kind": resource.kind,
            "metadata": {"name": CLASS},
            "spec": {"controllerName": CONTROLLER},
        });
        writes.push(Write::create(Class::url_path(resource, None), &class));
    }
    for class in classes {
        let Some(status) = class_status(context.objects, class) else { continue };
        // Definitions before 1.4 drop the features. The write then changes nothing, and causes no pass.
        if status != class.status {
            writes.push(context.status(Kind::Class, &**class, json!({"status": status})));
        }
    }
    writes
}

/// `None` if the status is another controller's to write.
fn class_status(objects: &Objects, class: &Class) -> Option<ClassStatus> {
    let stands_in = objects.stands_in_for(name(class));
    let settled = |accepted: Condition| {
        settle([accepted], &class.status.conditions, class.metadata.generation)
    };
    if !stands_in && !is_ours(class) {
        let mut waiting = Condition::new("Accepted", false, "Pending", "Waiting for controller");
        waiting.status = "Unknown".into();
        return is_marked(class)
            .then(|| ClassStatus { conditions: settled(waiting), ..ClassStatus::default() });
    }
    let refusal = class.spec.parameters_ref.map(|_| {
        let refusal = flaw(
            "InvalidParameters",
            "this controller has no parameters; remove spec.parametersRef",
        );
        if stands_in { refusal.at(STAND_IN) } else { refusal }
    });
    let accepted = Condition::unless("Accepted", refusal.as_ref());
    Some(ClassStatus {
        conditions: settled(accepted.noting(stands_in.then_some(STAND_IN))),
        supported_features: FEATURES.iter().map(|name| json!({"name": name})).collect(),
    })
}
