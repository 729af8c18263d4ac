//! TLS settings of a member's client and peer sockets. Reads no files.

use std::path::PathBuf;

use certs::{
    Allowed, Authorities, ClientAuth, ClientFiles, PairFiles, Protocol, RevocationFile, TlsVersion,
};

use crate::reader::{Reader, SettingsError, conflict};

/// Flag names of the client or the peer side.
struct Names {
    certificate: &'static str,
    key: &'static str,
    client_certificate: &'static str,
    client_key: &'static str,
    authorities: &'static str,
    demand: &'static str,
    revoked: &'static str,
    common_names: &'static str,
    host_names: &'static str,
    automatic: &'static str,
}

const CLIENTS: Names = Names {
    certificate: "cert-file",
    key: "key-file",
    client_certificate: "client-cert-file",
    client_key: "client-key-file",
    authorities: "trusted-ca-file",
    demand: "client-cert-auth",
    revoked: "client-crl-file",
    common_names: "client-cert-allowed-cn",
    host_names: "client-cert-allowed-hostname",
    automatic: "auto-tls",
};

const PEERS: Names = Names {
    certificate: "peer-cert-file",
    key: "peer-key-file",
    client_certificate: "peer-client-cert-file",
    client_key: "peer-client-key-file",
    authorities: "peer-trusted-ca-file",
    demand: "peer-client-cert-auth",
    revoked: "peer-crl-file",
    common_names: "peer-cert-allowed-cn",
    host_names: "peer-cert-allowed-hostname",
    automatic: "peer-auto-tls",
};

/// Server certificate of a side.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Identity {
    None,
    Files(PairFiles),
    /// Created at the first start in the data directory.
    SelfSigned,
}

/// One side of a member: towards clients, or towards the other members.
#[derive(Clone, Debug)]
pub struct Side {
    pub identity: Identity,
    /// Client certificate towards other members, if it differs from `identity`.
    pub client_identity: Option<PairFiles>,
    /// Verification of client certificates; `None` requests none.
    pub clients: Option<ClientFiles>,
    /// The CA file given, also if clients are not verified.
    pub authorities: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct Security {
    pub clients: Side,
    pub peers: Side,
    pub protocol: Protocol,
    /// Verify that members connect from an address in their certificate.
    pub verify_peer_addresses: bool,
    /// Validity of self-signed certificates in years.
    pub self_signed_years: u32,
}

impl Security {
    pub fn read(reader: &Reader<'_>, notes: &mut Vec<String>) -> Result<Self, SettingsError> {
        let protocol = protocol(reader)?;
        for name in protocol.left_out() {
            notes.push(format!("cipher suite {name} is weak and never used"));
        }
        let self_signed_years: u32 = reader.number("self-signed-cert-validity")?;
        if self_signed_years == 0 {
            return Err(reader.invalid("self-signed-cert-validity", "it must be greater than 0"));
        }
        Ok(Self {
            clients: side(reader, &CLIENTS, notes)?,
            peers: side(reader, &PEERS, notes)?,
            protocol,
            verify_peer_addresses: !reader.switch("peer-skip-client-san-verification")?,
            self_signed_years,
        })
    }
}

fn side(
    reader: &Reader<'_>,
    names: &Names,
    notes: &mut Vec<String>,
) -> Result<Side, SettingsError> {
    let files = pair(reader, names.certificate, names.key)?;
    let client_identity = pair(reader, names.client_certificate, names.client_key)?;
    let authorities = reader.path(names.authorities);
    let identity = match (files, reader.switch(names.automatic)?) {
        (Some(files), automatic) => {
            if automatic {
                let (automatic, certificate) = (names.automatic, names.certificate);
                notes.push(format!("--{automatic} is ignored since --{certificate} is given"));
            }
            Identity::Files(files)
        }
        (None, true) => Identity::SelfSigned,
        (None, false) => Identity::None,
    };
    let demanded = reader.switch(names.demand)?;
    // As in etcd, a CA file alone makes client certificates required, whatever the switch says.
    let clients = match (&authorities, demanded) {
        (Some(path), _) => Some(ClientFiles {
            authorities: Authorities::All(path.clone()),
            revoked: reader.path(names.revoked).map(RevocationFile::of_etcd),
            allowed: allowed(reader, names)?,
            demand: ClientAuth::Required,
        }),
        (None, true) => {
            let (demand, authorities) = (names.demand, names.authorities);
            return conflict(format!(
                "--{demand} needs --{authorities}: client certificates cannot be \
                     verified without it"
            ));
        }
        (None, false) => None,
    };
    if clients.is_none() {
        refuse_unused_checks(reader, names)?;
    }
    Ok(Side { identity, client_identity, clients, authorities })
}

/// Refuses checks of client certificates if none are requested: they would give false security.
fn refuse_unused_checks(reader: &Reader<'_>, names: &Names) -> Result<(), SettingsError> {
    for name in [names.revoked, names.common_names, names.host_names] {
        if let Some(given) = reader.given(name).filter(|given| !given.text.is_empty()) {
            let authorities = names.authorities;
            return conflict(format!(
                "{given} needs --{authorities}: client certificates are not requested without it"
            ));
        }
    }
    Ok(())
}

fn allowed(reader: &Reader<'_>, names: &Names) -> Result<Allowed, SettingsError> {
    let (common, hosts) = (reader.list(names.common_names), reader.list(names.host_names));
    match (common.is_empty(), hosts.is_empty()) {
        (true, true) => Ok(Allowed::Anyone),
        (false, true) => Ok(Allowed::CommonNames(common)),
        (true, false) => Ok(Allowed::HostNames(hosts)),
        (false, false) => conflict(format!(
            "--{} and --{} are mutually exclusive",
            names.common_names, names.host_names
        )),
    }
}

fn pair(
    reader: &Reader<'_>,
    certificate: &'static str,
    key: &'static str,
) -> Result<Option<PairFiles>, SettingsError> {
    match (reader.path(certificate), reader.path(key)) {
        (Some(certificate), Some(key)) => Ok(Some(PairFiles { certificate, key })),
        (None, None) => Ok(None),
        (Some(_), None) => Err(SettingsError::HalfPair(certificate, key, key)),
        (None, Some(_)) => Err(SettingsError::HalfPair(certificate, key, certificate)),
    }
}

fn protocol(reader: &Reader<'_>) -> Result<Protocol, SettingsError> {
    let version = |name: &str| {
        let refusal = || reader.invalid(name, "TLS1.2 or TLS1.3 is expected");
        reader.text(name).map(|text| TlsVersion::parse(text).ok_or_else(refusal)).transpose()
    };
    let min = version("tls-min-version")?.unwrap_or(TlsVersion::Tls12);
    let max = version("tls-max-version")?;
    if max.is_some_and(|max| min > max) {
        return conflict("min version (TLS1.3) is greater than max version (TLS1.2)");
    }
    let suites = reader.list("cipher-suites");
    if min == TlsVersion::Tls13 && !suites.is_empty() {
        return conflict("cipher suites cannot be configured when only TLS1.3 is enabled");
    }
    Protocol::new(min, max, &suites).map_err(|error| match reader.given("cipher-suites") {
        Some(_) => reader.invalid("cipher-suites", error),
        None => SettingsError::Conflict(error.to_string()),
    })
}
