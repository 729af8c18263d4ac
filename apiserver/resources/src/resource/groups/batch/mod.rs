//! Resources of batch.

mod cron_job;
mod failure_policy;
mod indexes;
mod job;
mod job_spec;
mod job_status;
mod job_update;
mod success_policy;

use crate::resource::Resource;

pub fn rows() -> Vec<Resource> {
    vec![cron_job::row(), job::row()]
}
