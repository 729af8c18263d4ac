//! The encryption of backups with age. Their writer has only public keys.

#![expect(deprecated, reason = "the age of distributions knows no post-quantum keys")]

use std::collections::HashSet;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};

use age::stream::StreamWriter;
use age::{DecryptError, Decryptor, EncryptError, Encryptor, x25519};
use age_core::format::{FileKey, Stanza};
use anyhow::{Context, anyhow, bail, ensure};
use base::order::Order;
use settings::of_server::recipient;

/// The first bytes of an encrypted file.
pub const MARK: &[u8] = b"age-";
/// Tag of a line in age's header, which age ignores. It tells a backup from the user's other encrypted files.
const TAG: &str = "coracle-backup";
/// Each adds 100 bytes to every chunk.
const MAX_RECIPIENTS: usize = 64;

#[derive(Debug, clap::Args)]
pub struct RecipientFlags {
    /// Encrypt the backup for this public key of age; may be repeated
    #[arg(long, value_name = "KEY")]
    recipient: Vec<String>,
    /// Encrypt the backup for the public keys in this file, one on each line
    #[arg(long, value_name = "FILE")]
    recipients_file: Option<PathBuf>,
}

impl RecipientFlags {
    /// `None` for a plain backup.
    pub fn read(&self) -> anyhow::Result<Option<Recipients>> {
        let mut keys = Vec::new();
        for text in &self.recipient {
            keys.push(recipient(text).map_err(|reason| anyhow!("--recipient: {reason}"))?);
        }
        if let Some(file) = &self.recipients_file {
            keys.extend(read_keys(file, recipient).context("--recipients-file")?);
        }
        (!keys.is_empty()).then(|| Recipients::new(keys)).transpose()
    }
}

/// The keys of a file, which has at least one. An error quotes no line.
fn read_keys<K>(file: &Path, parse: fn(&str) -> Result<K, &'static str>) -> anyhow::Result<Vec<K>> {
    let (text, shown) = (base::textfile::read(file)?, file.display());
    let lines = (1..).zip(text.lines().map(str::trim));
    let keys = lines
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
        .map(|(at, line)| parse(line).map_err(|reason| anyhow!("line {at} of {shown}: {reason}")));
    let keys = keys.collect::<anyhow::Result<Vec<K>>>()?;
    ensure!(!keys.is_empty(), "{shown} has no key");
    Ok(keys)
}

/// Public keys, sorted.
pub struct Recipients(Vec<x25519::Recipient>);

impl Recipients {
    pub fn new(mut keys: Vec<x25519::Recipient>) -> anyhow::Result<Self> {
        keys.order_by_key(ToString::to_string);
        keys.dedup_by_key(|key| key.to_string());
        ensure!(
            keys.len() <= MAX_RECIPIENTS,
            "{} recipients are over the limit of {MAX_RECIPIENTS}",
            keys.len()
        );
        Ok(Self(keys))
    }

    pub fn names(&self) -> Vec<String> {
        self.0.iter().map(ToString::to_string).collect()
    }

    /// A stream that is not finished does not decrypt.
    pub fn wrap<W: Write>(&self, output: W) -> anyhow::Result<StreamWriter<W>> {
        let keys = self.0.iter().map(|key| key as &dyn age::Recipient);
        Ok(Encryptor::with_recipients(keys.chain([&Tag as _]))?.wrap_output(output)?)
    }

    pub fn encrypt(&self, plain: &[u8]) -> anyhow::Result<Vec<u8>> {
        let mut output = self.wrap(Vec::new())?;
        output.write_all(plain)?;
        Ok(output.finish()?)
    }
}

struct Tag;

impl age::Recipient for Tag {
    fn wrap_file_key(&self, _: &FileKey) -> Result<(Vec<Stanza>, HashSet<String>), EncryptError> {
        let stanza = Stanza { tag: TAG.to_owned(), args: Vec::new(), body: Vec::new() };
        Ok((vec![stanza], HashSet::new()))
    }
}

/// True for a file that [`Recipients`] has encrypted.
pub fn is_backup(file: impl Read) -> bool {
    Decryptor::new_buffered(BufReader::new(file))
        .is_ok_and(|header| header.has_recipient_stanza_tag(TAG) == Some(true))
}

/// The private keys of `--identity`. There are none without that flag.
#[derive(Default)]
pub struct Identities(Vec<x25519::Identity>);

impl std::fmt::Debug for Identities {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} private keys", self.0.len())
    }
}

impl Identities {
    pub fn read(file: Option<&Path>) -> anyhow::Result<Self> {
        let Some(file) = file else { return Ok(Self::default()) };
        let parse = |line: &str| {
            line.parse().map_err(|_| "this is no private X25519 key, as `age-keygen` writes it")
        };
        read_keys(file, parse).map(Self).context("--identity")
    }

    pub fn unwrap<R: Read>(&self, input: R) -> anyhow::Result<impl Read + use<R>> {
        ensure!(
            !self.0.is_empty(),
            "it is encrypted; give the file of its private key to --identity"
        );
        let keys = self.0.iter().map(|key| key as &dyn age::Identity);
        match Decryptor::new_buffered(BufReader::new(input)).and_then(|file| file.decrypt(keys)) {
            Ok(plain) => {
                // Damage to the first block would read as a file of another kind.
                let mut plain = BufReader::new(plain);
                plain.fill_buf().context("its encryption is damaged")?;
                Ok(plain)
            }
            Err(DecryptError::NoMatchingKeys) => {
                bail!("it is encrypted for other keys than those in the file of --identity")
            }
            Err(error) => bail!("its encryption is damaged: {error}"),
        }
    }

    pub fn decrypt(&self, encrypted: &[u8]) -> anyhow::Result<Vec<u8>> {
        let mut plain = Vec::new();
        io::copy(&mut self.unwrap(encrypted)?, &mut plain)?;
        Ok(plain)
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;

    /// The two halves of a new key.
    pub fn pair() -> (Recipients, Identities) {
        let key = x25519::Identity::generate();
        (Recipients(vec![key.to_public()]), Identities(vec![key]))
    }

    #[test]
    fn recipients_past_the_limit_are_refused() {
        let keys = |count| (0..count).flat_map(|_| pair().0.0).collect();
        assert!(Recipients::new(keys(64)).is_ok());
        assert!(Recipients::new(keys(65)).is_err_and(|error| error.to_string().contains("limit")));
    }

    #[test]
    fn a_file_of_recipients_is_read_whole_or_refused_unquoted() -> anyhow::Result<()> {
        let (scratch, key) = (local::files::scratch()?, pair().0.names().remove(0));
        let file = scratch.path().join("keys");
        let flags = RecipientFlags { recipient: Vec::new(), recipients_file: Some(file.clone()) };
        for (text, told) in [
            (format!("# ours\n\n {key}\n{key}"), format!("[{key:?}]")),
            ("# none".to_owned(), "has no key".to_owned()),
            (format!("{key}\nAGE-SECRET-KEY-1HIDDEN"), "line 2 of".to_owned()),
            ("ssh-ed25519 HIDDEN".to_owned(), "no public X25519 key".to_owned()),
        ] {
            std::fs::write(&file, text)?;
            let said = match flags.read() {
                Ok(keys) => format!("{:?}", keys.expect("keys").names()),
                Err(error) => format!("{error:#}"),
            };
            assert!(said.contains(&told) && !said.contains("HIDDEN"), "{said}");
        }
        Ok(())
    }
}
