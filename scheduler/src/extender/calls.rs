//! The requests to extenders, and the reading of their answers.

use std::collections::HashSet;
use std::sync::Arc;

use base::order::CollectOrdered;
use futures::future::{BoxFuture, join_all};
use kube::Client;
use kube::api::{GetParams, Request};
use objects::fields::{items, text};
use serde_json::{Value, json};

use super::advice::NAME;
use super::{Advice, Extender};
use crate::cluster::{Objects, PodInfo};
use crate::framework::{Bind, BindError, Bound, MAX_SCORE, Plugin};

/// Highest score of an extender by convention; some go beyond it.
const MAX_PRIORITY: i64 = 10;

/// Bound on what is taken from an answer, so that weighted sums cannot overflow.
const PRIORITY_LIMIT: i64 = 1 << 20;

/// Filters through each interested extender in turn, then has all of them score the rest.
pub async fn consult(
    extenders: &[Arc<Extender>],
    client: &Client,
    whole_nodes: &Objects,
    pod: &PodInfo,
    offered: Vec<Arc<str>>,
) -> Result<Advice, BindError> {
    let request = Request::new(format!("/api/v1/namespaces/{}/pods", pod.key.namespace));
    let request = request.get(&pod.key.name, &GetParams::default());
    let whole: Value = client.request(request.map_err(kube::Error::BuildRequest)?).await?;
    let mut advice = Advice(offered.into_iter().map(|name| (name, Ok(0))).collect_map());
    let mut scorers = Vec::new();
    for extender in extenders {
        let settings = &extender.settings;
        if !extender.is_interested(pod) || advice.accepted().next().is_none() {
            continue;
        }
        if !settings.filter_verb.is_empty() {
            match extender
                .call(&settings.filter_verb, extender.arguments(&whole, &advice, whole_nodes))
                .await
            {
                Ok(answer) => apply_filter(&mut advice, &answer),
                Err(error) if settings.ignorable => tracing::warn!(%error, "going on without it"),
                Err(error) => return Err(error),
            }
        }
        scorers.extend((!settings.prioritize_verb.is_empty()).then_some(extender));
    }
    if advice.accepted().count() > 1 {
        let mut calls = Vec::new();
        for extender in &scorers {
            calls.push(extender.call(
                &extender.settings.prioritize_verb,
                extender.arguments(&whole, &advice, whole_nodes),
            ));
        }
        for (answer, extender) in join_all(calls).await.into_iter().zip(scorers) {
            match answer {
                Ok(answer) => apply_scores(&mut advice, &answer, extender.settings.weight),
                Err(error) => tracing::warn!(%error, "going on without its scores"),
            }
        }
    }
    Ok(advice)
}

impl Extender {
    fn arguments(&self, pod: &Value, advice: &Advice, whole_nodes: &Objects) -> Value {
        if self.needs_whole_nodes() {
            let nodes: Vec<_> =
                advice.accepted().filter_map(|name| whole_nodes.find("", name)).collect();
            json!({"Pod": pod, "Nodes": {"metadata": {}, "items": nodes}, "NodeNames": null})
        } else {
            json!({"Pod": pod, "Nodes": null, "NodeNames": Vec::from_iter(advice.accepted())})
        }
    }

    async fn call(&self, verb: &str, body: Value) -> Result<Value, BindError> {
        let url = format!("{}/{verb}", self.settings.url_prefix.trim_end_matches('/'));
        let reason = match tokio::time::timeout(self.timeout, self.webhook.post(&url, &body)).await
        {
            Ok(Ok(answer)) => match field(&answer, "Error").as_str() {
                None | Some("") => return Ok(answer),
                Some(reason) => reason.to_owned(),
            },
            Ok(Err(reason)) => reason,
            Err(_) => format!("no answer within {:?}", self.timeout),
        };
        Err(BindError::Extender { url, reason })
    }
}

/// Go matches names in any case, and extenders rely on it.
fn field<'a>(object: &'a Value, name: &str) -> &'a Value {
    let mut fields = object.as_object().into_iter().flatten();
    fields.find(|(key, _)| key.eq_ignore_ascii_case(name)).map_or(&Value::Null, |(_, value)| value)
}

fn apply_filter(advice: &mut Advice, answer: &Value) {
    let kept: HashSet<&str> = match field(answer, "NodeNames").as_array() {
        Some(names) if !names.is_empty() => names.iter().filter_map(Value::as_str).collect(),
        _ => items(field(answer, "Nodes"), "items")
            .iter()
            .map(|node| text(node, "metadata.name"))
            .collect(),
    };
    let failures = ["FailedAndUnresolvableNodes", "FailedNodes"].map(|name| field(answer, name));
    for (name, verdict) in &mut advice.0 {
        if verdict.is_ok() && !kept.contains(&**name) {
            let reason = failures.iter().find_map(|failed| failed[&**name].as_str());
            *verdict = Err(reason.unwrap_or("node(s) were rejected by an extender").to_owned());
        }
    }
}

fn apply_scores(advice: &mut Advice, answer: &Value, weight: u32) {
    let mut scored = HashSet::new();
    for entry in answer.as_array().into_iter().flatten() {
        let host = field(entry, "Host").as_str().unwrap_or_default();
        if let Some(Ok(total)) = advice.0.get_mut(host).filter(|_| scored.insert(host)) {
            let score =
                field(entry, "Score").as_i64().unwrap_or(0).clamp(-PRIORITY_LIMIT, PRIORITY_LIMIT);
            *total += score * i64::from(weight) * (MAX_SCORE / MAX_PRIORITY);
        }
    }
}

impl Plugin for Extender {
    fn name(&self) -> &'static str {
        NAME
    }
}

impl Bind for Extender {
    fn bind<'a>(
        &'a self,
        pod: &'a PodInfo,
        node: &'a str,
    ) -> BoxFuture<'a, Result<Bound, BindError>> {
        Box::pin(async move {
            if !self.is_interested(pod) {
                return Ok(Bound::Skipped);
            }
            let key = &pod.key;
            let body = json!({"PodName": key.name, "PodNamespace": key.namespace, "PodUID": pod.uid, "Node": node});
            match self.call(&self.settings.bind_verb, body).await {
                Err(error) if self.settings.ignorable => {
                    tracing::warn!(%error, "binding without it");
                    Ok(Bound::Skipped)
                }
                result => result.map(|_| Bound::Bound),
            }
        })
    }
}
