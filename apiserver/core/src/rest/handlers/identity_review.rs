//! `selfsubjectreviews` and `tokenreviews`: who the client is, and whose a token is.

use objects::fields::{items, text};
use resources::Status;
use resources::resource::Verb;
use resources::resource::authentication::GROUP;
use serde_json::json;

use super::Route;
use super::body::{answered, question};
use crate::authn::{authenticate_token, user_info};
use crate::call::Call;
use crate::registry::Kind;
use crate::response::Reply;

pub const ROUTES: &[Route] = &[
    Route::new((GROUP, "selfsubjectreviews"), "", Verb::Create, |call, kind, warnings| {
        Box::pin(review_self(call, kind, warnings))
    }),
    Route::new((GROUP, "tokenreviews"), "", Verb::Create, |call, kind, warnings| {
        Box::pin(review_token(call, kind, warnings))
    }),
];

async fn review_self(call: &Call, kind: &Kind, warnings: &mut Vec<String>) -> Reply {
    let review = question(call, kind, warnings)?;
    Ok(answered(review, json!({"userInfo": user_info(&call.identity)})))
}

async fn review_token(call: &Call, kind: &Kind, warnings: &mut Vec<String>) -> Reply {
    let review = question(call, kind, warnings)?;
    let token = text(&review, "spec.token");
    if token.is_empty() {
        return Err(Status::bad_request("token is required for TokenReview in authentication"));
    }
    let audiences: Vec<String> = items(&review, "spec.audiences")
        .iter()
        .map(|audience| text(audience, "").to_owned())
        .collect();
    let status = match authenticate_token(call.state.authenticator(), token, &audiences).await {
        Ok(holder) => json!({"authenticated": true, "user": user_info(&holder.identity),
            "audiences": holder.audiences}),
        Err(error) => json!({"user": {}, "error": error}),
    };
    Ok(answered(review, status))
}
