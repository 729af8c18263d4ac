//! Reasons why a round cannot use a metric or its Pods. Their texts go into conditions and Events.

use objects::selector::LabelSelectorError;

use crate::error::Error;

#[derive(Debug, thiserror::Error)]
pub enum Failure {
    #[error("{}", .0.message())]
    Discovery(#[from] Error),
    #[error(transparent)]
    MetricSelector(#[from] LabelSelectorError),
    #[error("unable to fetch metrics from {api} metrics API: {}", source.message())]
    Fetch { api: &'static str, source: Error },
    #[error("unable to fetch metrics from {0} metrics API: timed out")]
    TimedOut(&'static str),
    #[error("no metrics returned from {0} metrics API")]
    Empty(&'static str),
    #[error("the metric's value is not a quantity")]
    NotAQuantity,
    #[error("the target has no value")]
    NoGoal,
    #[error("did not receive metrics for targeted pods (pods might be unready)")]
    NoSamples,
    #[error("missing request for {resource} in container {container} of Pod {pod}")]
    NoRequest { resource: String, container: String, pod: String },
    #[error("the target's scale has no valid selector")]
    InvalidSelector,
    #[error("pods by selector {selector} are controlled by multiple HPAs: [{}]", autoscalers.join(" "))]
    AmbiguousSelector { selector: String, autoscalers: Vec<String> },
}
