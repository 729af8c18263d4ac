//! The requests of a claim, with their classes and compiled selectors.

use std::sync::Arc;

use client::ObjectKey;
use client::placement::devices::tolerates;
use kube::core::DynamicObject;
use objects::fields::{flag, items, text};
use serde_json::Value;

use super::inventory::Device;
use super::selector::Selector;
use crate::cluster::Objects;

/// An exact request, or one alternative of `firstAvailable`.
pub(super) struct Request {
    pub claim: Arc<DynamicObject>,
    pub class: Arc<DynamicObject>,
    /// `request` or `request/alternative`.
    pub name: String,
    pub json: Value,
    /// `None` asks for all matching devices.
    pub count: Option<usize>,
    pub is_admin: bool,
    /// Attributes of the claim's constraints that apply here, by the constraint's index.
    pub constraints: Vec<Option<Constraint>>,
    selectors: Vec<Selector>,
}

pub(super) struct Constraint {
    pub attribute: String,
    /// False if the values must all differ.
    pub must_match: bool,
}

impl Request {
    /// The alternatives for an item of `spec.devices.requests`, best first.
    pub fn alternatives(
        claim: &Arc<DynamicObject>,
        item: &Value,
        classes: &Objects,
    ) -> Result<Vec<Self>, String> {
        let name = text(item, "name");
        let alternative =
            |json| Self::of(claim, format!("{name}/{}", text(json, "name")), json, classes);
        match items(item, "firstAvailable") {
            [] => Ok(vec![Self::of(claim, name.to_owned(), &item["exactly"], classes)?]),
            all => all.iter().map(alternative).collect(),
        }
    }

    fn of(
        claim: &Arc<DynamicObject>,
        name: String,
        json: &Value,
        classes: &Objects,
    ) -> Result<Self, String> {
        let class = text(json, "deviceClassName");
        let class = classes
            .find("", class)
            .ok_or_else(|| format!("request {name}: device class {class} does not exist"))?;
        let selectors = items(&class.data, "spec.selectors").iter().chain(items(json, "selectors"));
        let selectors: Result<_, _> =
            selectors.map(|selector| Selector::compile(text(selector, "cel.expression"))).collect();
        let constraints = items(&claim.data, "spec.devices.constraints").iter().map(|constraint| {
            let matching = constraint["matchAttribute"].as_str();
            applies(constraint, &name).then(|| Constraint {
                attribute: matching.unwrap_or(text(constraint, "distinctAttribute")).to_owned(),
                must_match: matching.is_some(),
            })
        });
        Ok(Self {
            selectors: selectors
                .map_err(|error| format!("request {name}: CEL compile error: {error}"))?,
            constraints: constraints.collect(),
            count: (json["allocationMode"] != "All")
                .then(|| json["count"].as_u64().unwrap_or(1) as usize),
            is_admin: flag(json, "adminAccess"),
            json: json.clone(),
            claim: claim.clone(),
            class,
            name,
        })
    }

    pub fn is_of(&self, claim: &Arc<DynamicObject>) -> bool {
        Arc::ptr_eq(&self.claim, claim)
    }

    pub fn selects(&self, device: &Device) -> Result<bool, String> {
        let failed = |error| {
            let (claim, name) = (ObjectKey::of(&*self.claim), &self.name);
            format!("claim {claim}, request {name}: CEL runtime error: {error}")
        };
        for selector in &self.selectors {
            if !selector.matches(device).map_err(failed)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub fn tolerates(&self, device: &Device) -> bool {
        let tolerations = || items(&self.json, "tolerations").iter();
        device
            .taints
            .iter()
            .all(|taint| tolerations().any(|toleration| tolerates(toleration, taint)))
    }
}

/// True if a constraint or a configuration is meant for the request of this name.
pub(super) fn applies(rule: &Value, request: &str) -> bool {
    let (names, parent) = (items(rule, "requests"), request.split('/').next());
    names.is_empty() || names.iter().any(|name| name == request || name.as_str() == parent)
}
