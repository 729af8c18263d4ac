//! The one cluster to which a repository belongs, and its choice between plain and encrypted backups.

use std::io::Read;

use anyhow::{Context, bail, ensure};
use serde::{Deserialize, Serialize};

use super::{Repository, Sealing};
use crate::encryption::Identities;

const FOLDER: &str = "cluster";
const FILE: &str = "identity.json";
const ENCRYPTED: &str = "encrypted";

#[derive(Clone, PartialEq, Eq, Deserialize, Serialize)]
pub struct Owner {
    /// The UID of `kube-system`. Unknown for an earlier release's cluster that encrypts namespaces.
    pub uid: Option<String>,
    /// Digest of the authority's certificate, which decides only then.
    pub authority: String,
}

impl Owner {
    fn require(&self, found: &Self) -> anyhow::Result<()> {
        let (own, theirs) = self
            .uid
            .as_ref()
            .zip(found.uid.as_ref())
            .unwrap_or((&self.authority, &found.authority));
        ensure!(
            own == theirs,
            "--repository has the backups of another cluster ({theirs}, and this one is {own}); if this host has \
             lost its data, see `coracle restore`, and otherwise choose another repository"
        );
        Ok(())
    }
}

impl Repository {
    fn is_encrypted(&self) -> anyhow::Result<bool> {
        Ok(self.0.list(FOLDER)?.iter().any(|name| name == ENCRYPTED))
    }

    /// Refuses a backup that is not encrypted as the first one is, or is not.
    pub fn keep_to(&self, sealing: Option<&Sealing<'_>>) -> anyhow::Result<()> {
        match (self.is_encrypted()?, sealing) {
            (true, None) => bail!("the backups of --repository are encrypted; give --recipient"),
            (false, Some(_)) => {
                ensure!(
                    self.names()?.is_empty() && self.chunks()?.is_empty(),
                    "--repository has backups that are not encrypted; choose a new one for encrypted backups"
                );
                self.0.put(FOLDER, ENCRYPTED, b"age\n".into())
            }
            (true, Some(_)) | (false, None) => Ok(()),
        }
    }

    /// Refuses every cluster but the first. In a repository of an earlier release, `identify` tells whose the
    /// oldest and the latest backup are.
    pub fn claim(
        &self,
        owner: &Owner,
        identify: &dyn Fn(&mut dyn Read) -> anyhow::Result<Owner>,
    ) -> anyhow::Result<()> {
        if self.0.list(FOLDER)?.iter().any(|name| name == FILE) {
            let found: Owner =
                serde_json::from_slice(&self.0.get(FOLDER, FILE)?).with_context(|| {
                    format!("{FOLDER}/{FILE} of --repository is damaged; delete it")
                })?;
            owner.require(&found)?;
            if found.uid.is_some() {
                return Ok(());
            }
        } else if !self.is_encrypted()? {
            let mut names = self.names()?.into_iter();
            for name in names.next().into_iter().chain(names.next_back()) {
                let found = identify(&mut self.read(&name, &Identities::default())?);
                let advice = || {
                    format!(
                        "cannot tell whose the backup {name} is; if it is damaged, move backups/{name}.json away"
                    )
                };
                owner.require(&found.with_context(advice)?)?;
            }
        }
        self.0.put(FOLDER, FILE, serde_json::to_vec(owner)?)
    }
}
