//! The search for stored values that an edited configuration would no longer read.

use apiserver_core::cache::read_value;
use apiserver_core::encryption::is_encrypted;
use apiserver_core::journal::{Editor, Journal, Record, Search};
use async_trait::async_trait;
use bytes::Bytes;

use super::keys::{Keys, Provider};
use super::pages::Pages;
use super::rewrite::ChangeError;
use super::table::Refusal;
use super::{Encrypted, Encryption, kms};

impl Encrypted {
    /// Fails if the keys in use read an object, or a former value in the journal, that `new` does not.
    pub(super) async fn check_stored(
        &self,
        new: &Keys,
        journal: &Journal,
    ) -> Result<(), ChangeError> {
        let mut check = Check { encryption: &self.encryption, new, refusal: None };
        let prefixes: Vec<String> = self.encryption.keys().prefixes().cloned().collect();
        for prefix in prefixes {
            let mut pages = Pages::new(&*self.store, prefix);
            while check.refusal.is_none()
                && let Some(page) = pages.next().await?
            {
                for kv in &page {
                    let stored = read_value(kv)?;
                    check.visit(&kv.key, &stored).await?;
                }
            }
        }
        if check.refusal.is_none() {
            journal.rewrite(&Search::all(), &mut check).await?;
        }
        check.refusal.map_or(Ok(()), |refusal| Err(refusal.into()))
    }
}

struct Check<'a> {
    encryption: &'a Encryption,
    new: &'a Keys,
    refusal: Option<Refusal>,
}

impl Check<'_> {
    async fn visit(&mut self, key: &[u8], stored: &Bytes) -> Result<(), kms::Error> {
        let place = self.encryption.place(key);
        let stays_clear = !is_encrypted(stored) && self.new.providers(key).next().is_none();
        if stays_clear || self.new.open(key, &place, stored).await?.is_some() {
            return Ok(());
        }
        let keys = self.encryption.keys();
        if let Some((position, _)) = keys.open(key, &place, stored).await? {
            let provider = keys.providers(key).nth(position).map(Provider::id).unwrap_or_default();
            let key = String::from_utf8_lossy(key).into_owned();
            self.refusal = Some(Refusal::StillStored { key, provider });
        }
        Ok(())
    }
}

#[async_trait]
impl Editor for Check<'_> {
    async fn edit(&mut self, record: &Record) -> Result<Option<Bytes>, store_contract::Error> {
        // The journal reads clear text with any configuration.
        if is_encrypted(&record.former) {
            self.visit(&record.key, &record.former).await?;
        }
        Ok(None)
    }
}
