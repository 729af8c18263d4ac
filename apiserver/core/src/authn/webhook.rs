//! Authentication of tokens by a webhook.

use apiserver_external::config_file::FileError;
use apiserver_external::webhook::ReviewSettings;
use apiserver_external::webhook::reviewer::Reviewer;
use objects::fields::flag;
use resources::resource::authentication::GROUP;
use serde_json::json;

use super::{Holder, read_user};
use crate::permission::rule::texts;

pub struct TokenWebhook(Reviewer);

impl TokenWebhook {
    pub fn open(settings: ReviewSettings) -> Result<Self, FileError> {
        Reviewer::open(settings).map(Self)
    }

    pub(super) async fn authenticate(&self, token: &str, audiences: &[String]) -> Option<Holder> {
        let spec = json!({"token": token, "audiences": audiences});
        let status = self.0.review(GROUP, "TokenReview", spec).await;
        let status =
            status.inspect_err(|error| tracing::warn!(error, "the token webhook failed")).ok()?;
        let identity = read_user(&status["user"], "username");
        (flag(&status, "authenticated") && !identity.user.is_empty())
            .then(|| Holder { identity, audiences: texts(&status, "audiences") })
    }
}
