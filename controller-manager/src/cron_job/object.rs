//! View of the CronJob.

use client::light::light_metadata;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use objects::view::view;
use serde::{Deserialize, Serialize};

use crate::objects::{Template, kind};

#[view("batch.v1.CronJob")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct CronJob {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(CronJob in namespace: "batch", "v1", "CronJob", "cronjobs");

#[view("batch.v1.CronJobSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub schedule: String,
    pub time_zone: Option<String>,
    pub starting_deadline_seconds: Option<i64>,
    pub concurrency_policy: String,
    pub suspend: bool,
    pub job_template: Template,
    pub successful_jobs_history_limit: Option<usize>,
    pub failed_jobs_history_limit: Option<usize>,
}

#[view("batch.v1.CronJobStatus", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Status {
    pub active: Vec<ObjectReference>,
    pub last_schedule_time: Option<Time>,
    pub last_successful_time: Option<Time>,
}
