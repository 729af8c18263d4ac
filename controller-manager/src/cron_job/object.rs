//! Light CronJob.

use client::light::light_metadata;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::batch::v1::CronJobStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::Deserialize;

use crate::objects::Template;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct CronJob {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: CronJobStatus,
}
client::light_resource!(CronJob, "batch", "v1", "CronJob", "cronjobs", NamespaceResourceScope);

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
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
