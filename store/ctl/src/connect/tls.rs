//! TLS configuration of the client: trusted authorities and client certificate.

use std::path::PathBuf;
use std::sync::Arc;

use certs::{Authorities, ClientConfigFiles, PairFiles, Protocol, Trust};
use rustls::ClientConfig;

use crate::Usage;

/// TLS files and options, as given by flags.
#[derive(Clone, Debug, Default)]
pub struct Tls {
    /// `None`: the system's authorities.
    pub authority: Option<PathBuf>,
    pub certificate: Option<PathBuf>,
    pub key: Option<PathBuf>,
    pub skip_verification: bool,
}

impl Tls {
    /// Reads the files and builds a client configuration.
    pub fn client(&self) -> anyhow::Result<Arc<ClientConfig>> {
        let trust = match &self.authority {
            _ if self.skip_verification => Trust::Anyone,
            Some(path) => Trust::Authorities(Authorities::All(path.clone())),
            None => Trust::System,
        };
        let files =
            ClientConfigFiles::open("this client", self.pair()?, trust, Protocol::default())?;
        Ok(files.current())
    }

    fn pair(&self) -> Result<Option<PairFiles>, Usage> {
        match (&self.certificate, &self.key) {
            (None, None) => Ok(None),
            (Some(certificate), Some(key)) => {
                Ok(Some(PairFiles { certificate: certificate.clone(), key: key.clone() }))
            }
            (certificate, key) => {
                let name = |path: &Option<PathBuf>| {
                    path.as_ref().map_or("none".to_owned(), |path| path.display().to_string())
                };
                Err(Usage(format!(
                    "a client certificate and its key go together: name both \
                     [key: {}, cert: {}]",
                    name(key),
                    name(certificate)
                )))
            }
        }
    }
}
