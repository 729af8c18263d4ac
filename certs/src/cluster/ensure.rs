//! Completes a PKI directory: issues or requests missing and expiring certificates. Idempotent.

use std::path::{Path, PathBuf};

use time::OffsetDateTime;

use super::authorities::AuthorityKind;
use super::authority::ClusterAuthority;
use super::condition::Condition;
use super::files::{Found, new_key, parse_key};
use super::host::HostNames;
use super::kubeconfigs;
use super::layout::{Layout, kubeconfig_path};
use super::leaves::{LEAVES, LeafSpec, Place};
use super::plan::{Action, action};
use super::request::{Unsigned, UnsignedList, write_request};
use super::settings::Settings;
use crate::error::Error;
use crate::files::{Pair, read_optional, write_pair, write_private, write_public};
use crate::leaf::Leaf;

/// All certificates that a control plane needs, read from disk or issued.
pub struct ClusterPki {
    directory: PathBuf,
    host: HostNames,
    settings: Settings,
    pub ca: ClusterAuthority,
    pub front_proxy_ca: ClusterAuthority,
    pub etcd_ca: ClusterAuthority,
    pub apiserver: Pair,
    pub apiserver_kubelet_client: Pair,
    pub apiserver_etcd_client: Pair,
    pub front_proxy_client: Pair,
    pub etcd_server: Pair,
    pub etcd_peer: Pair,
    pub etcd_healthcheck_client: Pair,
    pub kubelet_server: Pair,
    /// Set only if it cannot be issued here.
    admin: Option<Pair>,
    /// PEM of the key that signs service-account tokens.
    pub service_account_key: String,
}

impl ClusterPki {
    /// Reads the PKI in `directory` and issues missing certificates with kubeadm's lifetimes.
    pub fn ensure(directory: &Path, host: &HostNames) -> Result<Self, Error> {
        Self::ensure_with(directory, host, &Settings::default())
    }

    /// Reads the PKI in `directory` and issues certificates that are missing or due. If an authority's
    /// key is not here, writes requests instead, and fails with the list of them.
    pub fn ensure_with(
        directory: &Path,
        host: &HostNames,
        settings: &Settings,
    ) -> Result<Self, Error> {
        Self::ensure_at(directory, host, settings, None, OffsetDateTime::now_utc())
    }

    /// With `former`, the PKI that a running cluster uses, certificates that only an external or expired
    /// authority could replace are not an error: they are requested, and the former ones are kept.
    pub(crate) fn ensure_at(
        directory: &Path,
        host: &HostNames,
        settings: &Settings,
        former: Option<&Self>,
        now: OffsetDateTime,
    ) -> Result<Self, Error> {
        let authority = |kind| {
            let authority = ClusterAuthority::ensure(directory, kind, settings, now)?;
            match authority.check(now) {
                Err(expired) if former.is_some() => tracing::error!("{expired}"),
                checked => checked?,
            }
            Ok::<_, Error>(authority)
        };
        let mut pass = Pass {
            directory,
            host,
            settings,
            former,
            now,
            ca: authority(AuthorityKind::Kubernetes)?,
            front_proxy_ca: authority(AuthorityKind::FrontProxy)?,
            etcd_ca: authority(AuthorityKind::Etcd)?,
            pairs: Vec::new(),
            unsigned: Vec::new(),
        };
        for spec in &LEAVES {
            match spec.place {
                Place::Pair(path) => pass.leaf(spec, path)?,
                Place::Kubeconfig(_) => pass.kubeconfig(spec)?,
            }
        }
        let admin = if pass.ca.is_external() { pass.admin()? } else { None };
        let service_account_key = ensure_service_account_key(directory, settings)?;
        if !pass.unsigned.is_empty() {
            return Err(Error::Unsigned(UnsignedList(pass.unsigned)));
        }
        let mut pair = |name| {
            let at = pass.pairs.iter().position(|(known, _)| *known == name);
            let at = at.expect("each pair of the table is there or was asked for");
            pass.pairs.swap_remove(at).1
        };
        Ok(Self {
            apiserver: pair("apiserver"),
            apiserver_kubelet_client: pair("apiserver-kubelet-client"),
            apiserver_etcd_client: pair("apiserver-etcd-client"),
            front_proxy_client: pair("front-proxy-client"),
            etcd_server: pair("etcd-server"),
            etcd_peer: pair("etcd-peer"),
            etcd_healthcheck_client: pair("etcd-healthcheck-client"),
            kubelet_server: pair("kubelet-server"),
            admin,
            service_account_key,
            ca: pass.ca,
            front_proxy_ca: pass.front_proxy_ca,
            etcd_ca: pass.etcd_ca,
            directory: directory.to_owned(),
            host: host.clone(),
            settings: settings.clone(),
        })
    }

    /// The PKI directory.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    pub fn host(&self) -> &HostNames {
        &self.host
    }

    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    pub fn authority(&self, kind: AuthorityKind) -> &ClusterAuthority {
        match kind {
            AuthorityKind::Kubernetes => &self.ca,
            AuthorityKind::Etcd => &self.etcd_ca,
            AuthorityKind::FrontProxy => &self.front_proxy_ca,
        }
    }

    /// The pair of a leaf by its name in the table.
    fn pair(&self, name: &str) -> Option<&Pair> {
        Some(match name {
            "apiserver" => &self.apiserver,
            "apiserver-kubelet-client" => &self.apiserver_kubelet_client,
            "apiserver-etcd-client" => &self.apiserver_etcd_client,
            "front-proxy-client" => &self.front_proxy_client,
            "etcd-server" => &self.etcd_server,
            "etcd-peer" => &self.etcd_peer,
            "etcd-healthcheck-client" => &self.etcd_healthcheck_client,
            "kubelet-server" => &self.kubelet_server,
            _ => return None,
        })
    }

    /// The administrator's client certificate, for a kubeconfig: a new one, or, where the
    /// authority's key is elsewhere, the one that was signed there.
    pub fn issue_admin(&self) -> Result<Pair, Error> {
        match &self.admin {
            Some(pair) => Ok(pair.clone()),
            None => self.ca.issue(&LeafSpec::admin().leaf(&self.host)),
        }
    }

    /// A kubelet's serving certificate.
    pub fn issue_kubelet_server(&self, host: &HostNames) -> Result<Pair, Error> {
        let spec = LeafSpec::named("kubelet-server").expect("a leaf of the table");
        self.ca.issue(&spec.leaf(host))
    }
}

/// State of one pass over the directory.
struct Pass<'a> {
    directory: &'a Path,
    host: &'a HostNames,
    settings: &'a Settings,
    former: Option<&'a ClusterPki>,
    now: OffsetDateTime,
    ca: ClusterAuthority,
    front_proxy_ca: ClusterAuthority,
    etcd_ca: ClusterAuthority,
    pairs: Vec<(&'static str, Pair)>,
    unsigned: Vec<Unsigned>,
}

impl Pass<'_> {
    fn authority(&self, kind: AuthorityKind) -> &ClusterAuthority {
        match kind {
            AuthorityKind::Kubernetes => &self.ca,
            AuthorityKind::Etcd => &self.etcd_ca,
            AuthorityKind::FrontProxy => &self.front_proxy_ca,
        }
    }

    fn leaf(&mut self, spec: &'static LeafSpec, path: &'static str) -> Result<(), Error> {
        let mut leaf = spec.leaf(self.host);
        if spec.names == super::leaves::Names::Apiserver {
            for name in &self.settings.api_names {
                match name.parse() {
                    Ok(address) => leaf.ip_addresses.push(address),
                    Err(_) => leaf.dns_names.push(name.clone()),
                }
            }
        }
        let authority = self.authority(spec.authority);
        let former = self.former.and_then(|former| former.pair(spec.name)).cloned();
        if let Some(former) = former.clone()
            && authority.check(self.now).is_err()
        {
            self.pairs.push((spec.name, former));
            return Ok(());
        }
        let (condition, present) = examine_pair(self.directory, path, authority, &leaf, self.now)?;
        let pair = match (action(&condition, authority.is_external()), present) {
            (Action::Use, Some(pair)) => self.completed(spec, path, pair)?,
            (Action::UseAndRequest, Some(pair)) => {
                self.request_renewal(spec, path, condition, &leaf)?;
                self.completed(spec, path, pair)?
            }
            (Action::Request, _) => match former {
                Some(former) => {
                    self.request_renewal(spec, path, condition, &leaf)?;
                    former
                }
                None => {
                    let unsigned = self.request(spec, path, condition, &leaf)?;
                    self.unsigned.push(unsigned);
                    return Ok(());
                }
            },
            _ => {
                let pair = authority.issue_at(&leaf, self.now)?;
                write_pair(self.directory, path, &pair)?;
                pair
            }
        };
        self.pairs.push((spec.name, pair));
        Ok(())
    }

    /// Skips the administrator's kubeconfig, which is written with the API's address, and the kubelet's,
    /// which the kubelet maintains.
    fn kubeconfig(&self, spec: &LeafSpec) -> Result<(), Error> {
        if spec == LeafSpec::admin() || spec.is_kubelets_own() {
            return Ok(());
        }
        if self.authority(spec.authority).check(self.now).is_err() {
            return Ok(());
        }
        let (layout, leaf) = (Layout::beside(self.directory), spec.leaf(self.host));
        kubeconfigs::update(&layout, spec, self.authority(spec.authority), &leaf, self.now)
    }

    /// The administrator's certificate if it cannot be issued here: from the kubeconfig, or from a pair
    /// that was signed elsewhere. `None` if it has to be requested.
    fn admin(&mut self) -> Result<Option<Pair>, Error> {
        const PATH: &str = "admin";
        let (spec, directory) = (LeafSpec::admin(), self.directory);
        let leaf = spec.leaf(self.host);
        let path = kubeconfig_path(directory, spec.name);
        let (of_file, embedded) = kubeconfigs::examine(&path, &self.ca, &leaf, self.now);
        let (of_pair, pair) = examine_pair(directory, PATH, &self.ca, &leaf, self.now)?;
        let kubeconfig = embedded.map(|embedded| embedded.pair);
        // A valid pair was put there to replace the one in the kubeconfig.
        let chosen = match (of_pair, of_file) {
            (Condition::Valid, _) => pair.map(|pair| (Condition::Valid, pair)),
            (_, file) if file.is_usable() => kubeconfig.map(|pair| (file, pair)),
            (condition, _) if condition.is_usable() => pair.map(|pair| (condition, pair)),
            (condition, _) if self.former.is_some() => {
                kubeconfig.or(pair).map(|pair| (condition, pair))
            }
            (condition, _) => {
                let unsigned = self.request(spec, PATH, condition, &leaf)?;
                self.unsigned.push(unsigned);
                None
            }
        };
        let Some((condition, pair)) = chosen else { return Ok(None) };
        if condition != Condition::Valid {
            self.request_renewal(spec, PATH, condition, &leaf)?;
        }
        Ok(Some(self.ca.completed(&pair).unwrap_or(pair)))
    }

    fn request(
        &self,
        spec: &LeafSpec,
        path: &str,
        condition: Condition,
        leaf: &Leaf,
    ) -> Result<Unsigned, Error> {
        let (request, certificate) =
            write_request(self.directory, path, leaf, self.settings.key_algorithm)?;
        let authority = self.authority(spec.authority).certificate_path().to_owned();
        Ok(Unsigned { name: spec.name, condition, request, certificate, authority })
    }

    fn request_renewal(
        &self,
        spec: &LeafSpec,
        path: &str,
        condition: Condition,
        leaf: &Leaf,
    ) -> Result<(), Error> {
        let unsigned = self.request(spec, path, condition, leaf)?;
        tracing::warn!(
            "certificate {} {}, and the key of its CA is not here: have {} signed and put \
             the certificate at {}",
            spec.name,
            unsigned.condition,
            unsigned.request.display(),
            unsigned.certificate.display()
        );
        Ok(())
    }

    /// Adds missing intermediates to the file of a certificate that was signed elsewhere: clients need
    /// the whole chain.
    fn completed(&self, spec: &LeafSpec, path: &str, pair: Pair) -> Result<Pair, Error> {
        let Some(completed) = self.authority(spec.authority).completed(&pair) else {
            return Ok(pair);
        };
        write_public(
            &self.directory.join(format!("{path}.crt")),
            completed.certificate.as_bytes(),
        )?;
        Ok(completed)
    }
}

/// Checks the pair at `path` under `directory`; returns it if both files exist.
pub(super) fn examine_pair(
    directory: &Path,
    path: &str,
    authority: &ClusterAuthority,
    leaf: &Leaf,
    now: OffsetDateTime,
) -> Result<(Condition, Option<Pair>), Error> {
    let found = Found::read(directory, path)?;
    let Some(pair) = found.pair() else {
        let missing =
            if found.certificate.is_none() { Condition::Missing } else { Condition::KeyMissing };
        return Ok((missing, None));
    };
    Ok((authority.condition(&pair, leaf, now), Some(pair)))
}

fn ensure_service_account_key(directory: &Path, settings: &Settings) -> Result<String, Error> {
    let (private, public) = (directory.join("sa.key"), directory.join("sa.pub"));
    if let Some(pem) = read_optional(&private)? {
        let key = parse_key(&private, &pem)?;
        if read_optional(&public)?.is_none() {
            write_public(&public, key.public_key_pem().as_bytes())?;
        }
        return Ok(pem);
    }
    let (key, pem) = new_key(settings.key_algorithm, "service-account tokens")?;
    write_private(&private, pem.as_bytes())?;
    write_public(&public, key.public_key_pem().as_bytes())?;
    Ok(pem)
}
