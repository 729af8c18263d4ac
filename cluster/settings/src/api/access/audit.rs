//! Flags of the audit.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use apiserver::access::{Audit, LogFile, Rotation};

use crate::declaration::Declared;
use crate::kinds::{Input, Output};

const DAY: Duration = Duration::from_secs(24 * 3600);

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode, topic = Audit, protects)]
pub struct AuditOptions {
    /// Audit policy: the requests that are recorded
    #[arg(long, value_name = "FILE")]
    audit_policy_file: Option<Input>,
    /// Audit log, - for standard output
    #[arg(long, value_name = "FILE")]
    audit_log_path: Option<Output>,
    /// Size at which the audit log is rotated, 0 for never
    #[arg(long, value_name = "MIB", default_value_t = 100, hide_short_help = true)]
    audit_log_maxsize: u32,
    /// Rotated audit logs to keep, 0 for all [default: 100]
    #[arg(long, value_name = "N", hide_short_help = true)]
    audit_log_maxbackup: Option<usize>,
    /// Days to keep rotated audit logs, 0 for no limit [default: 366]
    #[arg(long, value_name = "DAYS", hide_short_help = true)]
    audit_log_maxage: Option<u32>,
    /// Kubeconfig of a webhook that receives audit events
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    audit_webhook_config_file: Option<Input>,
    #[arg(skip)]
    is_hardened: bool,
}

impl AuditOptions {
    /// Applies `--hardened`. Its log takes at most 1.1 GiB.
    pub fn harden(&mut self) {
        self.is_hardened = true;
        self.audit_log_maxbackup.get_or_insert(10);
        self.audit_log_maxage.get_or_insert(30);
    }

    /// Sets the log's file, unless a flag does, and returns it.
    pub fn default_log(&mut self, path: PathBuf) -> &Path {
        &self.audit_log_path.get_or_insert(Output(path)).0
    }

    /// The warning about an audit with only a policy, or only a destination.
    pub fn note(&self) -> Option<String> {
        let is_sent = self.audit_log_path.is_some() || self.audit_webhook_config_file.is_some();
        if self.is_hardened || is_sent == self.audit_policy_file.is_some() {
            return None;
        }
        let lack = if is_sent {
            "--audit-log-path and --audit-webhook-config-file have no effect without --audit-policy-file"
        } else {
            "--audit-policy-file has no effect without --audit-log-path or --audit-webhook-config-file"
        };
        Some(format!("no request is audited, as in Kubernetes: {lack}"))
    }

    pub fn open(&self) -> anyhow::Result<Option<Audit>> {
        if self.note().is_some() || self.audit_policy_file.is_none() && !self.is_hardened {
            return Ok(None);
        }
        let rotation = Rotation {
            max_bytes: u64::from(self.audit_log_maxsize) << 20,
            max_backups: self.audit_log_maxbackup.unwrap_or(100),
            max_age: DAY * self.audit_log_maxage.unwrap_or(366),
        };
        let log = self.audit_log_path.as_deref().map(|path| {
            LogFile::open(path, rotation)
                .with_context(|| format!("--audit-log-path: {}", path.display()))
        });
        self.with_log(log.transpose()?)
    }

    /// Reads the policy and the webhook's file.
    pub(super) fn with_log(&self, log: Option<LogFile>) -> anyhow::Result<Option<Audit>> {
        let webhook = self.audit_webhook_config_file.as_deref();
        let audit = match &self.audit_policy_file {
            Some(policy) => Audit::open(policy, log, webhook),
            None if self.is_hardened => Audit::hardened(log, webhook),
            None => return Ok(None),
        };
        Ok(Some(audit.context("cannot start the audit")?))
    }
}
