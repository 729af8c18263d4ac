//! The GatewayClasses that this controller serves: those that name it, and those of `--gateway-class`.
//!
//! A class of that flag need not exist, and is never created: `controllerName` is immutable, so a manifest that brings
//! the class could no longer be applied. It is served until its own controller writes its condition `Accepted`.

use std::sync::Arc;

use super::CONTROLLER;
use super::caches::Objects;
use super::conditions::Condition;
use super::views::{Class, Gateway};
use crate::objects::name;

/// Begins the message by which this controller knows its own verdict on another's class.
pub const STAND_IN: &str = "Coracle stands in for the controller of this class (--gateway-class)";

pub fn is_ours(class: &Class) -> bool {
    &*class.spec.controller_name == CONTROLLER
}

/// `None` while the class has only the default status of its definition.
fn verdict(class: &Class) -> Option<&Condition> {
    let accepted = class.status.conditions.iter().find(|it| &*it.type_ == "Accepted");
    accepted.filter(|it| &*it.status != "Unknown")
}

/// True if the class's status says that this controller stands in.
pub fn is_marked(class: &Class) -> bool {
    verdict(class).is_some_and(|it| it.message.starts_with(STAND_IN))
}

/// True if another controller has accepted or refused the class.
pub fn is_taken(class: &Class) -> bool {
    !is_ours(class) && verdict(class).is_some() && !is_marked(class)
}

impl Objects {
    /// `None` if the class does not exist.
    pub fn class_of(&self, gateway: &Gateway) -> Option<&Class> {
        self.class_named(&gateway.spec.gateway_class_name)
    }

    fn class_named(&self, wanted: &str) -> Option<&Class> {
        self.classes.iter().map(Arc::as_ref).find(|class| name(*class) == wanted)
    }

    /// True if the class is served only because of `--gateway-class`.
    pub fn stands_in_for(&self, class: &str) -> bool {
        self.further_classes.iter().any(|listed| listed == class)
            && self.class_named(class).is_none_or(|it| !is_ours(it) && !is_taken(it))
    }

    pub fn serves(&self, gateway: &Gateway) -> bool {
        self.class_of(gateway).is_some_and(is_ours)
            || self.stands_in_for(&gateway.spec.gateway_class_name)
    }

    /// The reason why a Gateway is not served, with the way out.
    pub fn why_unserved(&self, gateway: &Gateway) -> String {
        let name = &gateway.spec.gateway_class_name;
        let lack = match self.class_of(gateway) {
            Some(class) if is_taken(class) => {
                return format!("its class {name} is another controller's");
            }
            Some(_) => "no controller has accepted the",
            None => "there is no",
        };
        format!(
            "{lack} GatewayClass {name}; use the class coracle, or add to the cluster's flags: `coracle cluster set -- --gateway-class {name}`"
        )
    }
}
