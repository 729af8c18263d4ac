//! `coracle up` with the user's own authorities, made with openssl: a root, an intermediate, and one whose
//! key is on another host.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tests::{Shell, Up, coracle, eventually};

/// Authorities made with openssl, beside a data directory.
struct Authorities {
    directory: tempfile::TempDir,
}

impl Authorities {
    /// A root `corporate` with an RSA key, and `cluster` below it.
    fn new() -> Self {
        let this = Self { directory: tempfile::tempdir().expect("a temporary directory") };
        fs::create_dir_all(this.data_dir().join("pki/etcd")).expect("made");
        this.root("corporate", "rsa:2048");
        this.openssl(
            "req -newkey ec -pkeyopt ec_paramgen_curve:P-384 -nodes -keyout cluster.key \
             -out cluster.csr -subj /CN=cluster -addext basicConstraints=critical,CA:TRUE,pathlen:0 \
             -addext keyUsage=critical,keyCertSign,cRLSign,digitalSignature",
        );
        this.sign(Path::new("cluster.csr"), Path::new("cluster.crt"), "corporate");
        this
    }

    fn data_dir(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    fn root(&self, name: &str, key: &str) {
        self.openssl(&format!(
            "req -x509 -newkey {key} -nodes -keyout {name}.key -out {name}.crt -subj /CN={name} \
             -days 3650 -addext keyUsage=critical,keyCertSign,cRLSign,digitalSignature"
        ));
    }

    fn sign(&self, request: &Path, certificate: &Path, authority: &str) {
        self.openssl(&format!(
            "x509 -req -in {} -out {} -CA {authority}.crt -CAkey {authority}.key -CAcreateserial \
             -days 365 -copy_extensions copyall",
            request.display(),
            certificate.display()
        ));
    }

    fn openssl(&self, line: &str) {
        let mut command = Command::new(tests::require_tool("openssl"));
        let command = command.args(line.split_whitespace()).current_dir(self.directory.path());
        let output = command.output().expect("openssl runs");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "openssl {line}: {errors}");
    }

    /// Concatenates files into one under `pki`.
    fn put(&self, sources: &[&str], place: &str) {
        let read = |name: &&str| fs::read(self.directory.path().join(name)).expect(name);
        let text: Vec<u8> = sources.iter().flat_map(read).collect();
        fs::write(self.data_dir().join("pki").join(place), text).expect("written");
    }

    /// Starts a cluster, uses it as an administrator and as a client of its store, and stops it.
    #[track_caller]
    fn serves(&self, up: &Up) {
        let mut cluster = up.start_in(&self.data_dir());
        assert_eq!(cluster.kubectl(&["get", "--raw", "/readyz"]).ok(), "ok");
        let configuration = ["get", "configmap", "kube-root-ca.crt", "-n", "default"];
        let root = cluster.field(&configuration[1..], "{.data.ca\\.crt}");
        assert_eq!(root.matches("BEGIN CERTIFICATE").count(), 1, "{root}");
        cluster.etcdctl(&["endpoint", "health"]).ok();
        assert_eq!(cluster.stop().code, Some(0));
    }

    fn certs(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let mut command = coracle();
        command.arg("certs").args(arguments).arg("--data-dir").arg(self.data_dir());
        let output = command.output().expect("the binary was built");
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        (output.status.code(), text + &String::from_utf8_lossy(&output.stderr))
    }
}

#[test]
fn a_user_provided_root() {
    let authorities = Authorities::new();
    for place in ["ca", "etcd/ca"] {
        authorities.put(&["corporate.crt"], &format!("{place}.crt"));
        authorities.put(&["corporate.key"], &format!("{place}.key"));
    }
    authorities.serves(&Up::bare().arg("--key-algorithm=RSA-2048"));
    let (code, told) = authorities.certs(&["check-expiration"]);
    assert_eq!(code, Some(0), "{told}");
    let (code, told) = authorities.certs(&["renew", "all"]);
    assert_eq!(code, Some(0), "{told}");
    authorities.serves(&Up::bare());
}

#[test]
fn an_intermediate() {
    let authorities = Authorities::new();
    authorities.put(&["cluster.crt", "corporate.crt"], "ca.crt");
    authorities.put(&["cluster.key"], "ca.key");
    authorities.serves(&Up::bare());
}

#[test]
fn an_authority_without_its_key() {
    let authorities = Authorities::new();
    authorities.put(&["cluster.crt", "corporate.crt"], "ca.crt");
    authorities.root("store", "ec -pkeyopt ec_paramgen_curve:P-256");
    authorities.put(&["store.crt"], "etcd/ca.crt");
    let refused = Up::bare().command(&authorities.data_dir()).output().expect("built");
    let told = String::from_utf8_lossy(&refused.stderr);
    assert_eq!(refused.status.code(), Some(1), "{told}");
    assert!(told.contains("8 certificates have to be signed"), "{told}");

    let pki = authorities.data_dir().join("pki");
    for (name, authority) in [
        ("apiserver", "cluster"),
        ("apiserver-kubelet-client", "cluster"),
        ("kubelet-server", "cluster"),
        ("admin", "cluster"),
        ("apiserver-etcd-client", "store"),
        ("etcd/server", "store"),
        ("etcd/peer", "store"),
        ("etcd/healthcheck-client", "store"),
    ] {
        let request = pki.join(format!("{name}.csr"));
        assert!(told.contains(&request.display().to_string()), "{name}: {told}");
        authorities.sign(&request, &pki.join(format!("{name}.crt")), authority);
    }
    authorities.serves(&Up::bare());
    let (code, told) = authorities.certs(&["check-expiration"]);
    assert_eq!(code, Some(0), "{told}");
    let (code, told) = authorities.certs(&["renew", "apiserver"]);
    assert!(code == Some(1) && told.contains("--csr-only"), "{told}");
}

#[test]
fn members_share_a_wildcard_certificate_that_counts_only_at_its_names() {
    let shell = Shell::new();
    // Members connect from 127.0.0.1, whose reverse name does not fit. The certificate is signed in one step.
    shell.ok("printf '%s\n' '127.0.0.1 localhost m1.store.test m2.store.test m3.store.test' \
            '127.0.0.5 new.store.test' '127.0.0.6 a.b.store.test' '127.0.0.7 other.test' >/etc/hosts
        new='openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -config /dev/null'
        $new -subj /CN=ca -keyout ca.key -out ca.crt -addext basicConstraints=CA:TRUE
        $new -subj /CN=member -keyout member.key -out member.crt -CA ca.crt -CAkey ca.key \
            -addext basicConstraints=CA:TRUE -addext 'subjectAltName=DNS:*.store.test'");
    let peer_url = |number: u8| format!("https://m{number}.store.test:{number}2380");
    let start = |number: u8, members: u8, state: &str| {
        let cluster: Vec<String> =
            (1..=members).map(|member| format!("m{member}={}", peer_url(member))).collect();
        shell.ok(&format!(
            "coracle store --name m{number} --data-dir m{number} --initial-cluster {} \
                --initial-cluster-state {state} --{{listen,advertise}}-client-urls=http://127.0.0.1:{number}2379 \
                --listen-peer-urls https://127.0.0.1:{number}2380 --initial-advertise-peer-urls {} \
                --peer-cert-file member.crt --peer-key-file member.key --peer-trusted-ca-file ca.crt \
                --peer-client-cert-auth >m{number}.log 2>&1 & echo $! >>pids",
            cluster.join(","),
            peer_url(number)
        ));
    };
    let ctl = |number: u8, words: &str| {
        shell.run(&format!("coracle ctl --endpoints http://127.0.0.1:{number}2379 {words}"))
    };
    start(1, 2, "new");
    start(2, 2, "new");
    eventually("a cluster", || ctl(1, "put a b").succeeded());
    let add = format!("member add m3 --peer-urls {}", peer_url(3));
    eventually("a third member", || ctl(1, &add).succeeded());
    start(3, 3, "existing");
    eventually("the write on the third", || ctl(3, "get a --print-value-only").stdout == "b\n");

    for (source, is_admitted) in [(5, true), (6, false), (7, false), (8, false)] {
        let answer = shell.run(&format!(
            "curl -sS --interface 127.0.0.{source} --cacert ca.crt --cert member.crt --key member.key {}/version",
            peer_url(1)
        ));
        assert_eq!(answer.succeeded(), is_admitted, "127.0.0.{source}: {answer:?}");
    }
    shell.ok("kill $(cat pids)");
}
