//! Controller references: adoption and release of objects.
//!
//! An object belongs to the one owner that its `controller: true` reference names. A controller
//! adopts objects that match its selector and have no controller, and releases its own objects that
//! no longer match.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::order::Order;
use client::cache::Term;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta, OwnerReference};
use kube::core::{Selector, SelectorExt};
use serde_json::json;

use super::{Cached, Session};
use crate::error::{Error, Result};
use crate::objects::Light;

/// An object that adopts the orphans that its selector matches.
pub trait Owner: Cached {
    fn label_selector(&self) -> LabelSelector;

    fn selector(&self) -> Result<Selector> {
        let object = || format!("{} {}", Self::kind(&()), self.name());
        self.label_selector()
            .try_into()
            .map_err(|source| Error::Selector { object: object(), source })
    }
}

/// The labels that all objects of an owner have.
fn required_labels(owner: &impl Owner) -> Vec<Term> {
    Term::pairs(owner.namespace(), owner.label_selector().match_labels.iter().flatten())
}

pub(super) fn by_selector<O: Owner>(owner: &O) -> Vec<Term> {
    Term::selector(owner.namespace(), &required_labels(owner))
}

/// Index of the objects without a controller, by namespace and labels.
fn orphans<K: Cached>(object: &K) -> Vec<Term> {
    match controller_of(object.meta()) {
        Some(_) => Vec::new(),
        None => [Term::labels(object.meta()), vec![Term::of(object.namespace())]].concat(),
    }
}

pub fn controller_of(meta: &ObjectMeta) -> Option<&OwnerReference> {
    meta.owner_references.iter().flatten().find(|owner| owner.controller == Some(true))
}

pub fn controls(owner: &impl Light, object: &ObjectMeta) -> bool {
    controller_of(object).is_some_and(|controller| controller.uid == owner.uid())
}

/// The `controller: true` reference to `owner`.
pub fn reference<K: Light>(owner: &K) -> OwnerReference {
    OwnerReference {
        api_version: K::api_version(&()).into_owned(),
        kind: K::kind(&()).into_owned(),
        name: owner.name().to_owned(),
        uid: owner.uid().to_owned(),
        controller: Some(true),
        block_owner_deletion: Some(true),
    }
}

pub fn matches(selector: &Selector, labels: Option<&BTreeMap<String, String>>) -> bool {
    // An empty selector of a workload selects nothing: validation refuses it, and an owner that
    // claims every object would be a disaster.
    !selector.selects_all()
        && match labels {
            Some(labels) => selector.matches(labels),
            None => selector.matches(&BTreeMap::new()),
        }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Claim {
    Ours,
    /// Controlled by another owner, or not to be changed.
    Ignore,
    Adopt,
    Release,
}

/// Decides how `owner` with `selector` treats `object`.
fn claim(owner: &ObjectMeta, selector: &Selector, object: &ObjectMeta) -> Claim {
    let matches = matches(selector, object.labels.as_ref());
    let owner_terminating = owner.deletion_timestamp.is_some();
    match controller_of(object) {
        Some(controller) if Some(&controller.uid) != owner.uid.as_ref() => Claim::Ignore,
        Some(_) if matches => Claim::Ours,
        // The garbage collector handles the dependents of a terminating owner.
        Some(_) if owner_terminating => Claim::Ignore,
        Some(_) => Claim::Release,
        None if owner_terminating || !matches || object.deletion_timestamp.is_some() => {
            Claim::Ignore
        }
        None => Claim::Adopt,
    }
}

impl Session {
    /// The objects that `owner` controls.
    pub fn controlled<K: Cached>(&self, owner: &impl Cached) -> Vec<Arc<K>> {
        let mut owned = self.cache::<K>().owned_by(owner.uid());
        owned.retain(|object| {
            object.namespace() == owner.namespace() && controls(owner, object.meta())
        });
        owned
    }

    /// Adopts the matching orphans that are `adoptable` and releases what no longer matches. Returns
    /// the objects that `owner` controls then, by name.
    pub async fn claim<O: Owner, K: Cached>(
        &self,
        owner: &O,
        adoptable: impl Fn(&K) -> bool,
    ) -> Result<Vec<Arc<K>>> {
        let wanted = [required_labels(owner), vec![Term::of(owner.namespace())]].concat();
        let mut candidates = self.cache::<K>().with_all(orphans::<K>, &wanted);
        candidates.retain(|orphan| adoptable(orphan));
        candidates.extend(self.controlled(owner));
        // An object that was adopted between the two reads is in both.
        candidates.order_by(|one, other| one.name().cmp(other.name()));
        candidates.dedup_by(|one, other| one.name() == other.name());
        let (selector, mut mine, mut may_adopt) = (owner.selector()?, Vec::new(), None);
        // Owner references merge by uid, so those of others and concurrent changes are kept.
        let owners = |reference| json!({"metadata": {"ownerReferences": [reference]}});
        for object in candidates {
            match claim(owner.meta(), &selector, object.meta()) {
                Claim::Ours => mine.push(object),
                Claim::Ignore => {}
                Claim::Release => {
                    let removal = json!({"$patch": "delete", "uid": owner.uid()});
                    self.patch(&*object, owners(removal)).await?;
                }
                Claim::Adopt => {
                    if may_adopt.is_none() {
                        // Only a live read shows that the owner exists and is not terminating.
                        let live = self.live::<O>(owner.namespace(), owner.name()).await?;
                        may_adopt = Some(live.is_some_and(|live| {
                            live.uid() == owner.uid() && !live.is_terminating()
                        }));
                    }
                    if may_adopt == Some(true)
                        && self.patch(&*object, owners(json!(reference(owner)))).await?
                    {
                        mine.push(object);
                    }
                }
            }
        }
        Ok(mine)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(controller: Option<&str>, app: &str) -> ObjectMeta {
        let owner = controller.map(|uid| OwnerReference {
            uid: uid.to_owned(),
            controller: Some(true),
            ..OwnerReference::default()
        });
        ObjectMeta {
            labels: Some([("app".to_owned(), app.to_owned())].into()),
            owner_references: owner.map(|owner| vec![owner]),
            ..ObjectMeta::default()
        }
    }

    fn terminating(mut meta: ObjectMeta) -> ObjectMeta {
        meta.deletion_timestamp = Some(crate::clock::stamp(jiff::Timestamp::UNIX_EPOCH));
        meta
    }

    #[test]
    fn claims_by_controller_then_by_selector() {
        let owner = ObjectMeta { uid: Some("me".into()), ..ObjectMeta::default() };
        let dying = terminating(owner.clone());
        let selector: Selector = [("app", "web")].into_iter().collect();
        let cases = [
            (&owner, object(Some("me"), "web"), Claim::Ours),
            (&owner, object(Some("me"), "db"), Claim::Release),
            (&owner, object(Some("other"), "web"), Claim::Ignore),
            (&owner, object(None, "web"), Claim::Adopt),
            (&owner, object(None, "db"), Claim::Ignore),
            (&owner, terminating(object(None, "web")), Claim::Ignore),
            (&owner, terminating(object(Some("me"), "web")), Claim::Ours),
            (&dying, object(Some("me"), "db"), Claim::Ignore),
            (&dying, object(None, "web"), Claim::Ignore),
            (&dying, object(Some("me"), "web"), Claim::Ours),
        ];
        for (owner, object, expected) in cases {
            assert_eq!(claim(owner, &selector, &object), expected, "{object:?}");
        }
    }

    #[test]
    fn an_empty_selector_claims_nothing() {
        let owner = ObjectMeta { uid: Some("me".into()), ..ObjectMeta::default() };
        assert_eq!(claim(&owner, &Selector::default(), &object(None, "web")), Claim::Ignore);
    }
}
