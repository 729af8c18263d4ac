//! `--hardened` for a control plane with its node, and the flags of hardening guides that change nothing here.

use std::path::Path;

use super::options::Settings;
use crate::api::contradiction;
use crate::declaration::Declared;
use crate::node::preset;

/// Finished pods that are kept; upstream keeps 12,500.
const FINISHED_PODS: usize = 1000;

/// Upstream's flags, which are accepted with the value that holds anyway.
#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode, value_type = Boolean)]
pub struct Settled {
    /// Accepted for compatibility: profiling is not supported
    #[arg(long, value_name = "BOOL", hide_short_help = true, value_parser = ["false"])]
    #[setting(topic = Listeners)]
    pub profiling: Option<String>,
    /// Accepted for compatibility: token lifetimes are never extended
    #[arg(long, value_name = "BOOL", hide_short_help = true, value_parser = ["false"])]
    #[setting(topic = Access)]
    pub service_account_extend_token_expiration: Option<String>,
    /// Accepted for compatibility: deleting a service account always invalidates its tokens
    #[arg(long, value_name = "BOOL", hide_short_help = true, value_parser = ["true"])]
    #[arg(num_args = 0..=1, default_missing_value = "true")]
    #[setting(topic = Access)]
    pub service_account_lookup: Option<String>,
}

impl Settings {
    /// Applies `--hardened` to the other flags. It comes before [`Settings::check`].
    pub fn harden(&mut self) -> anyhow::Result<()> {
        if !self.preset.hardened {
            return Ok(());
        }
        if self.insecure.insecure_port != 0 {
            return Err(contradiction("--insecure-port").into());
        }
        if self.local_registry.registry {
            return Err(contradiction("--registry").into());
        }
        self.encrypt_secrets = self.api.access.encryption_provider_config.is_none();
        let encryption =
            if self.encrypt_secrets { "Secrets encrypted" } else { "encryption as configured" };
        let mut on = vec![encryption.to_owned(), self.api.access.harden()?];
        on.extend(self.api.admission.harden()?);
        on.extend(preset::harden(&mut self.containers));
        self.parts.controllers.terminated_pod_gc_threshold.get_or_insert(FINISHED_PODS);
        self.metrics.is_hardened = true;
        self.hardened_settings = on;
        Ok(())
    }

    /// The part of `--hardened` that needs the data directory.
    pub fn harden_in(&mut self, data_dir: &Path) -> anyhow::Result<()> {
        if !self.preset.hardened {
            return Ok(());
        }
        let log = self.api.access.audit.default_log(data_dir.join("audit/audit.log"));
        self.hardened_settings.push(format!("audit log {}", log.display()));
        preset::close(data_dir)
    }

    pub fn hardened_note(&self) -> Option<String> {
        self.preset.hardened.then(|| preset::summary(&self.hardened_settings))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn note(line: &str) -> Result<String, String> {
        let mut options: Settings = crate::flags::parse(&Vec::from_iter(line.split(' ')))?;
        options.harden().map_err(|error| error.to_string())?;
        options.check().map_err(|usage| usage.0)?;
        Ok(options.hardened_note().unwrap_or_default())
    }

    #[test]
    fn a_given_flag_wins_and_the_note_follows() {
        let plain = note("--hardened").expect("accepted");
        for (flags, lost) in [
            ("--pod-max-pids=9", "4096 processes"),
            ("--streaming-connection-idle-timeout=0", "idle streams"),
            ("--seccomp-default=false", "seccomp"),
            ("--disable-admission-plugins=EventRateLimit", "EventRateLimit"),
            ("--disable-admission-plugins=PodSecurity", "Pod Security"),
            ("--encryption-provider-config=file --audit-log-path=-", "Secrets encrypted"),
            ("--anonymous-auth=false --profiling=false", "health checks"),
        ] {
            let found = note(&format!("--hardened {flags}")).expect(flags);
            assert!(plain.contains(lost) && !found.contains(lost), "{flags}: {found}");
        }
        assert_eq!(note("--hardened=false --insecure-port=8080"), Ok(String::new()));
    }

    #[test]
    fn a_flag_that_opens_the_api_is_refused() {
        for flag in [
            "--insecure-port=8080",
            "--registry",
            "--anonymous-auth=true",
            "--token-auth-file=file",
            "--authorization-mode=Node,RBAC,AlwaysAllow",
            "--authorization-mode=RBAC",
            "--authorization-mode=Node",
            "--disable-admission-plugins=NodeRestriction",
            "--profiling=true",
        ] {
            let refusal = note(&format!("--hardened {flag}")).expect_err(flag);
            assert!(refusal.contains(flag.split('=').next().expect("a name")), "{refusal}");
        }
    }
}
