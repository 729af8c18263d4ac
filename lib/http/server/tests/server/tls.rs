//! Handshakes, revocation, and certificates that change under a running server.

use std::path::PathBuf;
use std::sync::Arc;

use certs::x509::{Certificate, Issuer, Reason, RevocationList, RevokedCertificate, encode_pem};
use certs::{
    Authorities, Authority, ClientAuth, ClientFiles, Leaf, LiveServer, Pair, PairFiles, Protocol,
    RevocationFile, Revocations, ServerFiles, Usage,
};
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::*;

/// The files of a server, and the authority of its clients.
struct Pki {
    directory: tempfile::TempDir,
    authority: Authority,
}

impl Pki {
    fn new() -> Self {
        let directory = tempfile::tempdir().expect("a directory is made");
        let pki = Self { directory, authority: Authority::generate("test").expect("generated") };
        certs::write_public(&pki.path("ca.crt"), pki.authority.certificate_pem().as_bytes())
            .expect("written");
        pki.issue_server("first");
        pki
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Replaces the server's certificate.
    fn issue_server(&self, name: &str) {
        let leaf = Leaf {
            usage: Usage::Server,
            dns_names: vec!["localhost".to_owned()],
            ..Leaf::client(name, None)
        };
        let pair = self.authority.issue(&leaf).expect("issued");
        certs::write_private(&self.path("server.key"), pair.key.as_bytes()).expect("written");
        certs::write_public(&self.path("server.crt"), pair.certificate.as_bytes())
            .expect("written");
    }

    fn lists(&self) -> RevocationFile {
        RevocationFile::of_cluster(self.path("crl.pem"))
    }

    fn revoke(&self, pair: &Pair) {
        let certificate = Certificate::from_pem(&pair.certificate).expect("a certificate");
        let now = time::OffsetDateTime::now_utc();
        let serial = certificate.serial().clone();
        let revoked = vec![RevokedCertificate { serial, at: now, reason: Reason::Unspecified }];
        let next_update = now + time::Duration::DAY;
        let list = RevocationList { revoked, this_update: now, next_update, number: 1 };
        let pair = self.authority.pair();
        let issuer = Issuer::from_pem(&pair.certificate, &pair.key).expect("an issuer");
        let pem = encode_pem("X509 CRL", &list.sign(&issuer).expect("signed"));
        certs::write_public(&self.path("crl.pem"), pem.as_bytes()).expect("written");
    }

    fn live(&self) -> (LiveServer, Arc<Revocations>) {
        let pair = PairFiles { certificate: self.path("server.crt"), key: self.path("server.key") };
        let clients = ClientFiles {
            authorities: Authorities::All(self.path("ca.crt")),
            revoked: Some(self.lists()),
            demand: ClientAuth::Optional,
            ..ClientFiles::default()
        };
        let files = ServerFiles::open("a test", pair, Some(clients), Protocol::default(), &[]);
        let revocations = Revocations::open(self.lists()).expect("no lists yet");
        (LiveServer::new(files.expect("usable"), Some(revocations.clone())), revocations)
    }

    async fn connect(&self, served: &Served, pair: Option<&Pair>) -> TlsStream<TcpStream> {
        let tls = certs::client_config(self.authority.certificate_pem(), pair).expect("usable");
        let stream = TcpStream::connect(served.address).await.expect("connected");
        let name = ServerName::try_from("localhost").expect("a name");
        TlsConnector::from(tls).connect(name, stream).await.expect("the server is accepted")
    }
}

#[tokio::test(start_paused = true)]
async fn handshakes_that_do_not_end_are_cut_and_http_is_answered() {
    let served = Served::start(Pki::new().live().0, Limits::DEFAULT).await;
    for (said, expected, seconds) in [
        ("", "", 10),
        // The head of a record, and the first bytes of a ClientHello.
        ("\x16\x03\x01\x01\0\x01\0\0", "", 10),
        (GET, "\r\n\r\nClient sent an HTTP request to an HTTPS server.\n", 0),
    ] {
        let start = Instant::now();
        let mut stream = TcpStream::connect(served.address).await.expect("connected");
        let answer = ask(&mut stream, said).await;
        assert!(answer.ends_with(expected), "{said:?}: {answer:?}");
        assert!(start.elapsed().as_secs() >= seconds, "{said:?}");
    }
    served.stop().await;
}

#[tokio::test]
async fn a_revoked_client_is_cut_and_stays_out() {
    let pki = Pki::new();
    let (live, revocations) = pki.live();
    let served = Served::start(live, Limits::DEFAULT).await;
    let following = tokio::spawn(async move { revocations.follow().await });
    let issue = |name| pki.authority.issue(&Leaf::client(name, None)).expect("issued");
    let (ann, bob) = (issue("ann"), issue("bob"));
    let (mut anns, mut bobs) =
        (pki.connect(&served, Some(&ann)).await, pki.connect(&served, Some(&bob)).await);
    let endless = "GET /endless HTTP/1.1\r\nHost: a\r\n\r\n";
    anns.write_all(endless.as_bytes()).await.expect("sent");
    read_until(&mut anns, "first").await;
    pki.revoke(&ann);
    assert_eq!(ask(&mut anns, "").await, "", "it ends");
    bobs.write_all(GET.as_bytes()).await.expect("sent");
    read_until(&mut bobs, "bob").await;
    // Under TLS 1.3 a client learns of its refusal when it reads.
    let close = "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
    while !ask(&mut pki.connect(&served, Some(&ann)).await, close).await.is_empty() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    following.abort();
    served.stop().await;
}

#[tokio::test]
async fn a_new_certificate_is_presented_without_a_restart() {
    let pki = Pki::new();
    let served = Served::start(pki.live().0, Limits::DEFAULT).await;
    let presented = async || {
        let stream = pki.connect(&served, None).await;
        let chain = stream.get_ref().1.peer_certificates().expect("a certificate");
        certs::common_name(&chain[0]).expect("a name")
    };
    assert_eq!(presented().await, "first");
    let mut open = pki.connect(&served, None).await;
    pki.issue_server("second");
    while presented().await != "second" {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    open.write_all(GET.as_bytes()).await.expect("sent");
    read_until(&mut open, "nobody").await;
    served.stop().await;
}
