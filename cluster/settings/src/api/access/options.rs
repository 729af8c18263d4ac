//! All groups of flags together, with those of encryption and flow control.

use std::path::Path;

use anyhow::Context;
use apiserver::access::{Access, Anonymous, Audit, Encryption, Mode, generate_configuration};
use clap::ArgAction;
use local::control_planes::LAST_GOOD_ENCRYPTION;
use local::exit::Usage;

use super::audit::AuditOptions;
use super::authentication::AuthenticationOptions;
use super::authorization::AuthorizationOptions;
use super::front_proxy;
use crate::declaration::Declared;
use crate::encryption::OWN_ENCRYPTION;
use crate::kinds::Input;
use crate::moved::Moved;

/// Paths that need no credentials under `--hardened`: health checks, and the discovery of `kubeadm join`.
const HARDENED_ANONYMOUS: [&str; 4] =
    ["/healthz", "/livez", "/readyz", "/api/v1/namespaces/kube-public/configmaps/cluster-info"];

/// To be flattened last: its heading in the help holds for all flags that follow.
#[derive(Clone, Debug, Declared)]
#[command(next_help_heading = "Security")]
#[setting(scope = EachNode)]
pub struct AccessOptions {
    #[command(flatten)]
    authentication: Box<AuthenticationOptions>,
    #[command(flatten)]
    pub authorization: Box<AuthorizationOptions>,
    #[command(flatten)]
    pub audit: Box<AuditOptions>,
    /// EncryptionConfiguration: the resources that are encrypted in the store, and their keys
    #[arg(long, value_name = "FILE")]
    #[setting(topic = Admission, ignored_in_tests, no_export_flag)]
    #[setting(protects)]
    pub encryption_provider_config: Option<Input>,
    /// Read the EncryptionConfiguration again when it changes
    #[arg(long, value_name = "BOOL", hide_short_help = true, action = ArgAction::Set, num_args = 0..=1)]
    #[arg(default_value = "false", default_missing_value = "true")]
    #[setting(topic = Admission, ignored_in_tests)]
    #[setting(protects_unless("false"))]
    encryption_provider_config_automatic_reload: bool,
    /// Queue requests by FlowSchemas; without it their number is not limited
    #[arg(long, value_name = "BOOL", hide_short_help = true, action = ArgAction::Set, num_args = 0..=1)]
    #[arg(default_value = "true", default_missing_value = "true")]
    #[setting(topic = ControlPlane)]
    enable_priority_and_fairness: bool,
    /// Concurrent requests that the priority levels share [default: 400]
    #[arg(long, value_name = "N", hide_short_help = true)]
    #[setting(topic = ControlPlane)]
    max_requests_inflight: Option<u32>,
    /// Added to --max-requests-inflight [default: 200]
    #[arg(long, value_name = "N", hide_short_help = true)]
    #[setting(topic = ControlPlane)]
    max_mutating_requests_inflight: Option<u32>,
    #[arg(skip)]
    is_hardened: bool,
}

impl AccessOptions {
    /// Applies `--hardened`, and returns the setting for anonymous requests.
    pub fn harden(&mut self) -> anyhow::Result<String> {
        self.authorization.check_hardened()?;
        self.audit.harden();
        self.is_hardened = true;
        Ok(self.authentication.check_hardened()?)
    }

    /// Reads the files that the flags name, and opens the audit log.
    pub fn open(&self, etcd_prefix: &str) -> anyhow::Result<Access> {
        self.open_with(etcd_prefix, AuditOptions::open)
    }

    /// Does what [`Self::open`] does, but creates no audit log.
    pub fn check_inputs(&self) -> anyhow::Result<()> {
        self.open_with("", |audit| audit.with_log(None)).map(drop)
    }

    fn open_with(
        &self,
        etcd_prefix: &str,
        open_audit: fn(&AuditOptions) -> anyhow::Result<Option<Audit>>,
    ) -> anyhow::Result<Access> {
        let file = self.encryption_provider_config.as_deref();
        let authorizers = self.authorization.open()?;
        // As upstream: everybody would be an administrator.
        let is_open = authorizers.iter().any(|(_, mode)| matches!(mode, Mode::AlwaysAllow));
        let anonymous = match (is_open, self.is_hardened) {
            (true, _) => Anonymous::Only(Vec::new()),
            (false, true) => Anonymous::Only(HARDENED_ANONYMOUS.map(str::to_owned).into()),
            (false, false) => Anonymous::Everywhere,
        };
        Ok(Access {
            authentication: self.authentication.open(anonymous)?,
            authorizers,
            audit: open_audit(&self.audit)?,
            seats: self.seats()?,
            encryption: file.map(|file| self.encryption(file, etcd_prefix)).transpose()?,
            ..Access::default()
        })
    }

    /// As [`Self::open`], with the authorities of a cluster. Once it has a key for Secrets, it always uses it.
    pub fn open_in(
        &self,
        pki: &Path,
        etcd_prefix: &str,
        wants_key: bool,
    ) -> anyhow::Result<Access> {
        let mut access = self.open(etcd_prefix)?;
        front_proxy::of_cluster(pki, &mut access.authentication)?;
        access.authentication.issuer = self.issuer(&Moved::read(pki)?);
        let own = pki.join(OWN_ENCRYPTION);
        if wants_key && !own.try_exists()? {
            certs::write_private(&own, generate_configuration().as_bytes())?;
            // Unlike a certificate, this key cannot be made again after a power failure.
            for path in [&own, pki] {
                std::fs::File::open(path)?.sync_all()?;
            }
        }
        if access.encryption.is_none() && own.try_exists()? {
            // A user's file gets no such copy: it may be kept off the store's disk on purpose.
            let mut encryption = self.encryption(&own, etcd_prefix)?;
            encryption.last_good = Some(pki.join(LAST_GOOD_ENCRYPTION));
            access.encryption = Some(encryption);
        }
        Ok(access)
    }

    pub fn refuses_bootstrap_tokens(&self) -> bool {
        self.authentication.refuses_bootstrap_tokens()
    }

    pub fn issuer(&self, moved: &Moved) -> apiserver::access::Issuer {
        self.authentication.issuer(moved)
    }

    fn encryption(&self, file: &Path, etcd_prefix: &str) -> anyhow::Result<Encryption> {
        let mut encryption = Encryption::read(file).context("cannot use the encryption keys")?;
        encryption.reloads = self.encryption_provider_config_automatic_reload;
        encryption.etcd_prefix = etcd_prefix.to_owned();
        Ok(encryption)
    }

    fn seats(&self) -> Result<Option<usize>, Usage> {
        let (reads, writes) = (self.max_requests_inflight, self.max_mutating_requests_inflight);
        let sum = |of_reads, of_writes| {
            reads.unwrap_or(of_reads).saturating_add(writes.unwrap_or(of_writes))
        };
        match self.enable_priority_and_fairness {
            true if sum(400, 200) > 0 => Ok(Some(sum(400, 200) as usize)),
            false if sum(0, 0) == 0 => Ok(None),
            _ => Err(Usage(
                "--max-requests-inflight and --max-mutating-requests-inflight must add up to more than 0 \
                 with --enable-priority-and-fairness, and is not supported without it"
                    .to_owned(),
            )),
        }
    }
}
