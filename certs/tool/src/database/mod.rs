//! The certificates database: issued certificates, revocations and OCSP responses.
//!
//! It is stored in a file or in an etcd v3 store. Records have the fields of CFSSL's tables. Several
//! processes can use one database at the same time, such as a server and a `revoke` command.

mod config;
mod error;
mod etcd;
mod file;
mod record;
#[cfg(test)]
mod suite_test;

use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use certs::x509::{Certificate, Reason};
use time::OffsetDateTime;

use crate::command::Call;
use crate::failure::Usage;
use crate::flag::catalog;
use crate::ocsp::hex;

pub use config::DatabaseConfig;
pub use error::DatabaseError;
pub use etcd::EtcdDatabase;
pub use file::FileDatabase;
pub use record::{CertificateRecord, ResponseRecord, Status};

/// CFSSL's key of a certificate: decimal serial number and hexadecimal authority key identifier.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct Key {
    #[serde(rename = "authority_key_identifier")]
    pub aki: String,
    #[serde(rename = "serial_number")]
    pub serial: String,
}

/// Selection of certificates.
#[derive(Clone, Copy, Debug)]
pub struct Filter {
    pub unexpired_at: OffsetDateTime,
    pub revoked_only: bool,
}

impl Filter {
    fn takes(&self, record: &CertificateRecord) -> bool {
        record.expiry > self.unexpired_at
            && (!self.revoked_only || record.status == Status::Revoked)
    }
}

#[async_trait]
pub trait Database: Send + Sync {
    /// Durable when it returns. Fails if the record exists.
    async fn insert(&self, record: CertificateRecord) -> Result<(), DatabaseError>;

    async fn find(&self, key: &Key) -> Result<Option<CertificateRecord>, DatabaseError>;

    /// Ordered by key.
    async fn list(&self, filter: Filter) -> Result<Vec<CertificateRecord>, DatabaseError>;

    /// Durable when it returns. A certificate that is revoked already keeps its revocation time and gets
    /// the new reason.
    async fn revoke(
        &self,
        key: &Key,
        reason: Reason,
        at: OffsetDateTime,
    ) -> Result<(), DatabaseError>;

    /// Stores a signed OCSP response, replacing the former one.
    async fn put_response(&self, record: ResponseRecord) -> Result<(), DatabaseError>;

    async fn find_response(&self, key: &Key) -> Result<Option<ResponseRecord>, DatabaseError>;

    /// Unexpired responses.
    async fn list_responses(
        &self,
        unexpired_at: OffsetDateTime,
    ) -> Result<Vec<ResponseRecord>, DatabaseError>;
}

/// Opens the database of the configuration file at `path` (`-db-config`).
pub async fn open(path: &Path) -> Result<Arc<dyn Database>, DatabaseError> {
    Ok(match DatabaseConfig::read(path)? {
        DatabaseConfig::File { data_source } => Arc::new(FileDatabase::open(&data_source)?),
        DatabaseConfig::Etcd(config) => Arc::new(EtcdDatabase::connect(&config).await?),
    })
}

impl Key {
    pub fn of(certificate: &Certificate) -> Self {
        Self {
            aki: hex(certificate.authority_key_id().unwrap_or_default()),
            serial: certificate.serial().to_string(),
        }
    }
}

impl Call<'_> {
    /// The database of `-db-config`, for commands that require one.
    pub async fn database(&self) -> anyhow::Result<Arc<dyn Database>> {
        let path = self.flags.text(catalog::DB_CONFIG);
        let missing = || Usage::error("need DB config file (provide with -db-config)");
        Ok(open(path.ok_or_else(missing)?.as_ref()).await?)
    }
}
