//! Joining the cluster: with the existing kubeconfig, or by TLS bootstrap.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use certs::x509::{Certificate, PrivateKey};
use client::backoff::{Backoff, Bounds};
use client::https::{Credentials, Kubeconfig};
use jiff::Timestamp;

use super::binding::open_key;
use super::bootstrap::Bootstrap;
use super::error::Error;
use super::renewal::is_expired;
use super::spec::CertificateSpec;
use super::store::Store;

/// Backoff while the API cannot be reached.
const RETRY: Bounds = Bounds { base: Duration::from_millis(200), max: Duration::from_secs(10) };

/// The files of `--kubeconfig`, `--bootstrap-kubeconfig` and `--cert-dir`.
#[derive(Clone, Debug)]
pub struct Paths {
    pub kubeconfig: PathBuf,
    pub bootstrap_kubeconfig: Option<PathBuf>,
    pub certificates: PathBuf,
}

impl Paths {
    /// The CA of the API's certificate, and of clients of this kubelet.
    pub fn authority(&self) -> PathBuf {
        self.certificates.join("ca.crt")
    }

    /// Writes a client certificate, and last the kubeconfig that uses it.
    pub fn install(
        &self,
        server: &str,
        authorities: &str,
        certificate: &str,
        key: &PrivateKey,
    ) -> Result<(), Error> {
        let store = Store::client(&self.certificates);
        store.update(certificate, key, Timestamp::now())?;
        certs::write_public(&self.authority(), authorities.as_bytes())?;
        let text = render(server, &self.authority(), &store.current_path());
        Ok(certs::write_private(&self.kubeconfig, text.as_bytes())?)
    }
}

/// A node with credentials for the API.
pub struct Joined {
    pub kubeconfig: Kubeconfig,
    /// True if this kubelet renews the client certificate: it lies in the certificate directory.
    pub renews: bool,
    pub host_key: Option<Arc<PrivateKey>>,
    pub bootstrap: Option<Bootstrap>,
}

/// Uses the kubeconfig if its client certificate is valid. Otherwise requests one and writes the kubeconfig.
/// `token` stands in for the credentials of the bootstrap kubeconfig, and is never written.
///
/// Retries while the API cannot be reached; a refused token or name is an error at once.
pub fn join<'a>(
    paths: &'a Paths,
    node: &'a str,
    token: Option<&'a str>,
) -> BoxFuture<'a, Result<Joined, Error>> {
    Box::pin(async move {
        let kubeconfig = match usable(&paths.kubeconfig, Timestamp::now()) {
            Some(kubeconfig) => kubeconfig,
            None => obtain(paths, node, token).await?,
        };
        ensure_authority(paths, &kubeconfig)?;
        let current = Store::client(&paths.certificates).current_path();
        let renews = matches!(
            &kubeconfig.credentials,
            Credentials::Files(files) if files.certificate == current
        );
        // A node with a valid certificate starts without them, as on a full disk.
        let warn = |error: &Error| {
            tracing::warn!(error = error.chain(), "an expired certificate could not be replaced");
        };
        let host_key = open_key(&paths.certificates).inspect_err(warn).ok().map(Arc::new);
        let bootstrap = host_key
            .clone()
            .and_then(|key| Bootstrap::new(paths, token, key).inspect_err(warn).ok());
        Ok(Joined { kubeconfig, renews, host_key, bootstrap })
    })
}

async fn obtain(paths: &Paths, node: &str, token: Option<&str>) -> Result<Kubeconfig, Error> {
    let bootstrap = Bootstrap::new(paths, token, Arc::new(open_key(&paths.certificates)?))?;
    tracing::info!(server = bootstrap.server(), node, "joining");
    let (spec, mut backoff) = (CertificateSpec::client(node), Backoff::new(RETRY));
    let (certificate, key, used) = loop {
        match bootstrap.request(&spec).await {
            Ok(answer) => break answer,
            Err(error) if error.is_final() => return Err(error),
            Err(error) => tracing::warn!(error = error.chain(), "not joined yet; trying again"),
        }
        tokio::time::sleep(backoff.next(rand::random())).await;
    };
    paths.install(&used.server, &used.authority_pem()?, &certificate, &key)?;
    tracing::info!(kubeconfig = %paths.kubeconfig.display(), "joined");
    Ok(Kubeconfig::read(&paths.kubeconfig)?)
}

/// The kubeconfig, if it exists and its client certificate, if any, has not expired.
fn usable(path: &Path, now: Timestamp) -> Option<Kubeconfig> {
    if !path.exists() {
        return None;
    }
    let unusable = |reason: String| {
        tracing::warn!(kubeconfig = %path.display(), reason, "cannot use the kubeconfig; joining again");
        None
    };
    let kubeconfig = match Kubeconfig::read(path) {
        Ok(kubeconfig) => kubeconfig,
        Err(error) => return unusable(Error::from(error).chain()),
    };
    let pem = match &kubeconfig.credentials {
        Credentials::Files(files) => match std::fs::read_to_string(&files.certificate) {
            Ok(pem) => pem,
            Err(error) => return unusable(format!("{}: {error}", files.certificate.display())),
        },
        Credentials::Inline(pair) => pair.certificate.clone(),
        Credentials::Token(_) => return Some(kubeconfig),
        Credentials::Nobody => return unusable("it names no user".to_owned()),
    };
    match Certificate::from_pem(&pem) {
        Ok(certificate) if is_expired(&certificate, now) => {
            unusable("its client certificate has expired".to_owned())
        }
        Ok(_) => Some(kubeconfig),
        Err(error) => unusable(error.to_string()),
    }
}

/// The listener needs the authority in a file; a kubeconfig may have it inside.
fn ensure_authority(paths: &Paths, kubeconfig: &Kubeconfig) -> Result<(), Error> {
    let path = paths.authority();
    if !path.exists() {
        certs::write_public(&path, kubeconfig.authority_pem()?.as_bytes())?;
    }
    Ok(())
}

/// A kubeconfig that refers to the certificate files, so that renewals need not rewrite it.
fn render(server: &str, authority: &Path, pair: &Path) -> String {
    // JSON's strings are YAML's.
    let quoted = |path: &Path| serde_json::Value::from(path.to_string_lossy()).to_string();
    let (authority, pair) = (quoted(authority), quoted(pair));
    let server = serde_json::Value::from(server);
    format!(
        "apiVersion: v1\n\
         kind: Config\n\
         clusters:\n\
         - name: default-cluster\n\
         \x20 cluster:\n\
         \x20   certificate-authority: {authority}\n\
         \x20   server: {server}\n\
         contexts:\n\
         - name: default-context\n\
         \x20 context:\n\
         \x20   cluster: default-cluster\n\
         \x20   namespace: default\n\
         \x20   user: default-auth\n\
         current-context: default-context\n\
         users:\n\
         - name: default-auth\n\
         \x20 user:\n\
         \x20   client-certificate: {pair}\n\
         \x20   client-key: {pair}\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_is_read() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let path = directory.path().join("kubelet.conf");
        let pair = Path::new("/var/lib/a \"b\"/current.pem");
        std::fs::write(&path, render("https://a:1", Path::new("/ca.crt"), pair)).expect("written");
        let kubeconfig = Kubeconfig::read(&path).expect("readable");
        assert_eq!(kubeconfig.server, "https://a:1");
        let Credentials::Files(files) = kubeconfig.credentials else { panic!("files") };
        assert_eq!((files.certificate.as_path(), files.key.as_path()), (pair, pair));
        assert!(usable(&path, Timestamp::now()).is_none(), "its certificate is not there");
        assert!(usable(&directory.path().join("none"), Timestamp::now()).is_none());
    }

    #[tokio::test]
    async fn without_anything_it_says_what_is_missing() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let paths = Paths {
            kubeconfig: directory.path().join("kubelet.conf"),
            bootstrap_kubeconfig: None,
            certificates: directory.path().join("pki"),
        };
        let error = join(&paths, "n", None).await.err().expect("refused").to_string();
        assert!(error.contains("kubelet.conf") && error.contains("--bootstrap-kubeconfig"));
    }
}
