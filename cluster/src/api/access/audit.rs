//! Flags of the audit.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use apiserver::access::{Audit, LogFile, Rotation};

use crate::exit::Usage;

const DAY: Duration = Duration::from_secs(24 * 3600);

#[derive(Clone, Debug, clap::Args)]
pub struct AuditOptions {
    /// Audit policy: the requests that are recorded
    #[arg(long, value_name = "FILE")]
    audit_policy_file: Option<PathBuf>,
    /// Audit log, - for standard output
    #[arg(long, value_name = "FILE", requires = "audit_policy_file")]
    audit_log_path: Option<PathBuf>,
    /// Size at which the audit log is rotated, 0 for never
    #[arg(long, value_name = "MIB", default_value_t = 100, hide_short_help = true)]
    audit_log_maxsize: u32,
    /// Rotated audit logs to keep, 0 for all
    #[arg(long, value_name = "N", default_value_t = 100, hide_short_help = true)]
    audit_log_maxbackup: usize,
    /// Days to keep rotated audit logs, 0 for ever
    #[arg(long, value_name = "DAYS", default_value_t = 366, hide_short_help = true)]
    audit_log_maxage: u32,
    /// Kubeconfig of a webhook that receives audit events
    #[arg(long, value_name = "FILE", requires = "audit_policy_file", hide_short_help = true)]
    audit_webhook_config_file: Option<PathBuf>,
}

impl AuditOptions {
    pub fn open(&self) -> anyhow::Result<Option<Audit>> {
        let Some(policy) = &self.audit_policy_file else { return Ok(None) };
        let (log, webhook) =
            (self.audit_log_path.as_deref(), self.audit_webhook_config_file.as_deref());
        if log.or(webhook).is_none() {
            let text = "--audit-policy-file needs --audit-log-path or --audit-webhook-config-file";
            return Err(Usage(text.to_owned()).into());
        }
        let rotation = Rotation {
            max_bytes: u64::from(self.audit_log_maxsize) << 20,
            max_backups: self.audit_log_maxbackup,
            max_age: DAY * self.audit_log_maxage,
        };
        let log = log.map(|path| {
            LogFile::open(path, rotation)
                .with_context(|| format!("--audit-log-path: {}", path.display()))
        });
        Ok(Some(Audit::open(policy, log.transpose()?, webhook).context("cannot start the audit")?))
    }
}
