//! The requests of a claim, with their classes and compiled selectors.

use std::sync::Arc;

use client::light::resource_claim::{Claim, Class, Item, Terms};
use client::placement::tolerated;
use client::{Cache, ObjectKey};

use super::inventory::Device;
use super::selector::Selector;

/// An exact request, or one alternative of `firstAvailable`.
pub(super) struct Request {
    pub claim: Arc<Claim>,
    pub class: Arc<Class>,
    /// `request` or `request/alternative`.
    pub name: String,
    pub terms: Terms,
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
        claim: &Arc<Claim>,
        item: &Item,
        classes: &Cache<Class>,
    ) -> Result<Vec<Self>, String> {
        let name = &item.name;
        let alternative =
            |terms: &Terms| Self::of(claim, format!("{name}/{}", terms.name), terms, classes);
        match &item.first_available[..] {
            [] => Ok(vec![Self::of(claim, name.to_owned(), &item.exactly, classes)?]),
            all => all.iter().map(alternative).collect(),
        }
    }

    fn of(
        claim: &Arc<Claim>,
        name: String,
        terms: &Terms,
        classes: &Cache<Class>,
    ) -> Result<Self, String> {
        let class = &terms.device_class_name;
        let class = classes
            .find("", class)
            .ok_or_else(|| format!("request {name}: device class {class} does not exist"))?;
        let selectors = class.spec.selectors.iter().chain(&terms.selectors);
        let selectors: Result<_, _> =
            selectors.map(|selector| Selector::compile(&selector.cel.expression)).collect();
        let constraints = claim.spec.devices.constraints.iter().map(|constraint| {
            let matching = constraint.match_attribute.as_ref();
            applies(&constraint.requests, &name).then(|| Constraint {
                attribute: matching
                    .or(constraint.distinct_attribute.as_ref())
                    .cloned()
                    .unwrap_or_default(),
                must_match: matching.is_some(),
            })
        });
        Ok(Self {
            selectors: selectors
                .map_err(|error| format!("request {name}: CEL compile error: {error}"))?,
            constraints: constraints.collect(),
            count: (terms.allocation_mode != "All")
                .then(|| terms.count.and_then(|count| count.try_into().ok()).unwrap_or(1)),
            is_admin: terms.admin_access == Some(true),
            terms: terms.clone(),
            claim: claim.clone(),
            class,
            name,
        })
    }

    pub fn is_of(&self, claim: &Arc<Claim>) -> bool {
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
        device.taints.iter().all(|taint| tolerated(taint, &self.terms.tolerations))
    }
}

/// True if the `requests` of a constraint or a configuration include the one of this name.
pub(super) fn applies(names: &[String], request: &str) -> bool {
    let parent = request.split('/').next();
    names.is_empty() || names.iter().any(|name| name == request || Some(name.as_str()) == parent)
}
