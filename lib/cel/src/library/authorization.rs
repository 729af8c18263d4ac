//! Checks of access: `authorizer.group('apps').resource('deployments').check('create').allowed()`.
//!
//! An expression collects what it asks about; `check` asks the [`Authorizer`] that the caller gives.

use std::fmt;
use std::sync::Arc;

use objects::validation::names;

use super::{Function, function};
use crate::failure::Failure;
use crate::types::Library;
use crate::value::{Outcome, Value};

pub(crate) const FUNCTIONS: &[Function] = &[
    function("path", &["authorizer_path Authorizer.(string) PathCheck"], path),
    function("group", &["authorizer_group Authorizer.(string) GroupCheck"], group),
    function(
        "serviceAccount",
        &["authorizer_serviceaccount Authorizer.(string, string) Authorizer"],
        service_account,
    ),
    function("resource", &["groupcheck_resource GroupCheck.(string) ResourceCheck"], resource),
    function(
        "subresource",
        &["resourcecheck_subresource ResourceCheck.(string) ResourceCheck"],
        |args| narrowed(args, |access| &mut access.subresource),
    ),
    function(
        "namespace",
        &["resourcecheck_namespace ResourceCheck.(string) ResourceCheck"],
        |args| narrowed(args, |access| &mut access.namespace),
    ),
    function("name", &["resourcecheck_name ResourceCheck.(string) ResourceCheck"], |args| {
        narrowed(args, |access| &mut access.name)
    }),
    function(
        "fieldSelector",
        &["authorizer_fieldselector ResourceCheck.(string) ResourceCheck"],
        |args| narrowed(args, |access| &mut access.field_selector),
    ),
    function(
        "labelSelector",
        &["authorizer_labelselector ResourceCheck.(string) ResourceCheck"],
        |args| narrowed(args, |access| &mut access.label_selector),
    ),
    function(
        "check",
        &[
            "pathcheck_check PathCheck.(string) Decision",
            "resourcecheck_check ResourceCheck.(string) Decision",
        ],
        check,
    ),
    function("errored", &["decision_errored Decision.() bool"], |args| {
        Ok(Value::Bool(decision(args)?.error.is_some()))
    }),
    function("error", &["decision_error Decision.() string"], |args| {
        Ok(Value::string(decision(args)?.error.clone().unwrap_or_default()))
    }),
    function("allowed", &["decision_allowed Decision.() bool"], |args| {
        Ok(Value::Bool(decision(args)?.allowed))
    }),
    function("reason", &["decision_reason Decision.() string"], |args| {
        Ok(Value::string(decision(args)?.reason.clone()))
    }),
];

/// Decides about access. Without a service account, the user is the one of the request.
pub trait Authorizer: fmt::Debug + Sync {
    fn authorize(&self, access: &Access) -> Decision;
}

/// The attributes of an authorization check. Texts are empty where it says nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Access {
    /// Namespace and name.
    pub service_account: Option<(String, String)>,
    pub verb: String,
    /// Of a request that is not about a resource.
    pub path: Option<String>,
    pub group: String,
    pub resource: String,
    pub subresource: String,
    pub namespace: String,
    pub name: String,
    pub field_selector: String,
    pub label_selector: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    pub allowed: bool,
    pub reason: String,
    pub error: Option<String>,
}

/// A question that is not complete yet.
#[derive(Clone, Debug)]
pub struct Question<'a> {
    pub(crate) kind: Library,
    authorizer: &'a dyn Authorizer,
    access: Access,
}

impl<'a> Value<'a> {
    /// The variable `authorizer`.
    pub fn authorizer(authorizer: &'a dyn Authorizer) -> Self {
        Question { kind: Library::Authorizer, authorizer, access: Access::default() }.into()
    }

    /// The variable `authorizer.requestResource`, which asks about the resource of the request.
    pub fn resource_check(authorizer: &'a dyn Authorizer, access: Access) -> Self {
        Question { kind: Library::ResourceCheck, authorizer, access }.into()
    }
}

impl<'a> From<Question<'a>> for Value<'a> {
    fn from(question: Question<'a>) -> Self {
        Value::Question(Arc::new(question))
    }
}

/// A question of this kind, and the text that goes with it.
fn asked<'a, 'v>(args: &'v [Value<'a>], kind: Library) -> Result<(Question<'a>, &'v str), Failure> {
    match args {
        [Value::Question(question), Value::String(text)] if question.kind == kind => {
            Ok((question.as_ref().clone(), text))
        }
        _ => Err(Failure::NoOverload),
    }
}

fn path<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (mut question, path) = asked(args, Library::Authorizer)?;
    if path.trim().is_empty() {
        return Err(Failure::new("path must not be empty"));
    }
    question.access.path = Some(path.to_owned());
    Ok(Question { kind: Library::PathCheck, ..question }.into())
}

fn group<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (mut question, group) = asked(args, Library::Authorizer)?;
    question.access.group = group.to_owned();
    Ok(Question { kind: Library::GroupCheck, ..question }.into())
}

fn service_account<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let [authorizer, namespace, Value::String(name)] = args else {
        return Err(Failure::NoOverload);
    };
    let args = [authorizer.clone(), namespace.clone()];
    let (mut question, namespace) = asked(&args, Library::Authorizer)?;
    if !names::dns1123_subdomain(name).is_empty() {
        return Err(Failure::new("Invalid service account name"));
    }
    if !names::dns1123_label(namespace).is_empty() {
        return Err(Failure::new("Invalid service account namespace"));
    }
    question.access.service_account = Some((namespace.to_owned(), name.to_string()));
    Ok(question.into())
}

fn resource<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (mut question, resource) = asked(args, Library::GroupCheck)?;
    if resource.trim().is_empty() {
        return Err(Failure::new("resource must not be empty"));
    }
    question.access.resource = resource.to_owned();
    Ok(Question { kind: Library::ResourceCheck, ..question }.into())
}

/// A check of a resource, with one more text in it.
fn narrowed<'a>(args: &[Value<'a>], field: fn(&mut Access) -> &mut String) -> Outcome<'a> {
    let (mut question, text) = asked(args, Library::ResourceCheck)?;
    *field(&mut question.access) = text.to_owned();
    Ok(question.into())
}

fn check<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let asked = asked(args, Library::PathCheck).or_else(|_| asked(args, Library::ResourceCheck));
    let (mut question, verb) = asked?;
    question.access.verb = verb.to_owned();
    let decision = question.authorizer.authorize(&question.access);
    Ok(Value::Decision(Arc::new(decision)))
}

fn decision<'v>(args: &'v [Value]) -> Result<&'v Decision, Failure> {
    match args {
        [Value::Decision(decision)] => Ok(decision),
        _ => Err(Failure::NoOverload),
    }
}
