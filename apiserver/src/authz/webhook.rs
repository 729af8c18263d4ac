//! Authorization by a webhook.

use apiserver_core::authz::selectors;
use apiserver_core::permission::{Authorizer, Decision, Rules};
use apiserver_core::request::{Attributes, Path};
use apiserver_external::config_file::FileError;
use apiserver_external::config_file::expression::Expression;
use apiserver_external::webhook::ReviewSettings;
use apiserver_external::webhook::reviewer::Reviewer;
use futures::FutureExt;
use futures::future::BoxFuture;
use objects::Identity;
use objects::fields::{flag, text};
use resources::resource::authorization::GROUP;
use serde_json::{Value, json};
use tokio::runtime::{Handle, RuntimeFlavor};

pub struct AuthorizationWebhook {
    reviewer: Reviewer,
    /// The webhook is asked if all hold.
    pub(super) conditions: Vec<Expression>,
    /// The decision if it or a condition fails.
    pub(super) on_failure: fn(String) -> Decision,
}

impl AuthorizationWebhook {
    pub fn open(settings: ReviewSettings) -> Result<Self, FileError> {
        let reviewer = Reviewer::open(settings)?;
        Ok(Self { reviewer, conditions: Vec::new(), on_failure: Decision::NoOpinion })
    }

    async fn ask(&self, attributes: &Attributes<'_>) -> Result<Decision, String> {
        let mut spec = spec(attributes);
        let outcomes: Vec<_> =
            self.conditions.iter().map(|condition| condition.holds(&spec)).collect();
        if outcomes.contains(&Ok(false)) {
            return Ok(Decision::NoOpinion(String::new()));
        }
        outcomes.into_iter().try_for_each(|outcome| outcome.map(drop))?;
        if self.reviewer.settings.version == "v1beta1" {
            spec["group"] = spec["groups"].take();
        }
        objects::object::drop_nulls(&mut spec);
        let status = self.reviewer.review(GROUP, "SubjectAccessReview", spec).await?;
        let reason = text(&status, "reason");
        Ok(match (flag(&status, "denied"), flag(&status, "allowed")) {
            (true, _) => Decision::Deny(reason.to_owned()),
            (false, true) => Decision::Allow(reason.into()),
            (false, false) => Decision::NoOpinion(reason.to_owned()),
        })
    }

    fn failed(&self, error: &str) -> Decision {
        let kubeconfig = self.reviewer.settings.kubeconfig.display();
        tracing::warn!(%kubeconfig, error, "an authorization webhook failed");
        (self.on_failure)("the webhook failed; the server's log has the cause".to_owned())
    }
}

fn spec(&Attributes { identity, verb, path, uri_path }: &Attributes<'_>) -> Value {
    let Identity { user, uid, groups, extra } = identity;
    let mut spec = json!({"user": user, "uid": uid, "groups": groups, "extra": extra});
    match path {
        Path::Other => spec["nonResourceAttributes"] = json!({"verb": verb, "path": uri_path}),
        Path::Resource(path) => {
            spec["resourceAttributes"] = json!({
                "verb": verb, "group": path.group, "version": path.version, "resource": path.plural,
                "subresource": path.subresource, "namespace": path.namespace, "name": path.name,
                "fieldSelector": selectors::write_fields(&path.field_selector),
                "labelSelector": selectors::write_labels(&path.label_selector),
            });
        }
    }
    objects::object::drop_nulls(&mut spec);
    spec
}

impl Authorizer for AuthorizationWebhook {
    /// Without a cached answer this waits, while another thread takes over the runtime's work.
    fn decide(&self, attributes: &Attributes<'_>) -> Decision {
        let mut asking = self.authorize(attributes);
        if let Some(decision) = (&mut asking).now_or_never() {
            return decision;
        }
        let runtime = Handle::current();
        if runtime.runtime_flavor() == RuntimeFlavor::CurrentThread {
            return self.failed("a runtime with one thread cannot wait for it");
        }
        tokio::task::block_in_place(|| runtime.block_on(asking))
    }

    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Decision> {
        Box::pin(async { self.ask(attributes).await.unwrap_or_else(|error| self.failed(&error)) })
    }

    fn rules(&self, _: &Identity, _: &str) -> Rules {
        let errors = vec!["webhook authorizer does not support user rule resolution".to_owned()];
        Rules { rules: Vec::new(), incomplete: true, errors }
    }
}
