//! `coracle store`, also under the name `etcd`: settings, refusals, TLS and clusters.

use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use nix::sys::signal::Signal;
use store::remote::{Remote, Tls};
use store::{KeyRange, PutRequest, RangeRequest, Store};
use tests::{Process, await_member, start_member};

use crate::member::{Pki, connect, etcd, free_ports, get, store, until};

pub fn put(key: &str, value: &str) -> PutRequest {
    PutRequest {
        key: key.to_owned().into(),
        value: value.to_owned().into(),
        ..PutRequest::default()
    }
}

async fn value(remote: &Remote, key: &str) -> Option<String> {
    let range = RangeRequest { range: KeyRange::single(key.to_owned()), ..RangeRequest::default() };
    let answer = remote.range(range).await.expect("a read is answered");
    answer.kvs.first().map(|kv| String::from_utf8_lossy(&kv.value.read().unwrap()).into_owned())
}

/// `coracle store` on two free ports.
fn alone(data_dir: &std::path::Path, client: u16, peer: u16) -> Command {
    let mut command = store();
    command
        .arg("--data-dir")
        .arg(data_dir)
        .arg(format!("--listen-client-urls=http://127.0.0.1:{client}"))
        .arg(format!("--listen-peer-urls=http://127.0.0.1:{peer}"));
    command
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_port_takes_grpc_and_http_and_data_outlive_the_process() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().join("data");
    let [client, peer] = free_ports();
    let endpoint = format!("http://127.0.0.1:{client}");
    let mut first = start_member(alone(&data, client, peer));
    let remote = connect(&endpoint, None).await.expect("it answers");
    remote.put(put("a", "1")).await.expect("written");
    let http = get(TcpStream::connect(("127.0.0.1", client)).expect("it listens"), "/health");
    assert!(http.contains("\"health\":\"true\""), "{http}");
    let peers = get(TcpStream::connect(("127.0.0.1", peer)).expect("it listens"), "/version");
    assert!(peers.contains("etcdserver"), "{peers}");
    drop(remote);
    assert_eq!(first.end(Signal::SIGTERM).code(), Some(0));
    let _second = start_member(alone(&data, client, peer));
    let remote = connect(&endpoint, None).await.expect("it answers");
    assert_eq!(value(&remote, "a").await.as_deref(), Some("1"));
    let members = remote.members().await.expect("members are told");
    assert_eq!(members[0].client_urls, [endpoint]);
}

#[test]
fn under_the_name_etcd_it_behaves_as_etcd() {
    let directory = tempfile::tempdir().expect("a directory");
    let run = |arguments: &[&str]| {
        let mut command = etcd(directory.path());
        command.args(arguments).current_dir(directory.path()).output().expect("it runs")
    };
    let version = String::from_utf8(run(&["--version"]).stdout).expect("text");
    assert!(version.starts_with("etcd Version: 3."), "{version}");
    for (arguments, code) in [
        (&["--help"][..], 0),
        (&["--sideways"], 2),
        (&["--heartbeat-interval=900"], 1),
        (
            &[
                "--initial-cluster=b=http://127.0.0.1:1",
                "--listen-peer-urls=http://127.0.0.1:0",
                "--listen-client-urls=http://127.0.0.1:0",
                "--advertise-client-urls=http://127.0.0.1:1",
            ],
            1,
        ),
    ] {
        assert_eq!(run(arguments).status.code(), Some(code), "{arguments:?}");
    }
    let mut command = etcd(directory.path());
    command.current_dir(directory.path()).args([
        "-name=e1",
        "--listen-client-urls=http://127.0.0.1:0",
        "--advertise-client-urls=http://127.0.0.1:1",
        "--listen-peer-urls=http://127.0.0.1:0",
    ]);
    let mut member = start_member(command);
    assert!(directory.path().join("e1.etcd").is_dir(), "the default data directory");
    let log = member.log();
    let first: serde_json::Value =
        serde_json::from_str(log.lines().next().expect("a line")).expect("zap's JSON");
    assert_eq!(first["level"], "info", "{log}");
    assert_eq!(member.end(Signal::SIGINT).signal(), Some(2));
}

#[test]
#[ignore = "needs curl"]
fn only_listed_ciphers_are_served_and_slow_requests_are_logged() {
    let directory = tempfile::tempdir().expect("a directory");
    let pki = Pki::new(directory.path(), "first");
    let (certificate, key) = pki.put("member", &pki.issue("member"));
    let [port] = free_ports();
    let url = format!("https://127.0.0.1:{port}");
    let mut command = store();
    command.arg("--data-dir").arg(directory.path().join("data"));
    command.arg("--cert-file").arg(certificate).arg("--key-file").arg(key);
    command.args([
        &format!("--listen-client-urls={url}"),
        "--listen-peer-urls=http://127.0.0.1:0",
        "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
        "--warning-unary-request-duration=1us",
    ]);
    let mut member = start_member(command);
    let curl = |ciphers: &str, path: &str, flags: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--noproxy", "*", "--tls-max", "1.2", "--ciphers", ciphers]);
        curl.arg("--cacert").arg(pki.ca("first")).args(flags).arg(format!("{url}{path}"));
        String::from_utf8(curl.output().expect("curl runs").stdout).expect("text")
    };
    assert_eq!(curl("AES256", "/metrics", &[]), "");
    curl("AES128", "/v3/kv/put", &["--data", r#"{"key": "YQ=="}"#]);
    member.wait_for_log("request took too long");
    let page = curl("AES128", "/metrics", &[]);
    let version = format!("etcd_server_version{{server_version=\"{}\"}} 1", store::ETCD_VERSION);
    let cluster_version = "etcd_cluster_version{cluster_version=\"3.6\"} 1";
    for line in [&version, cluster_version, "etcd_mvcc_put_total 1"] {
        assert!(page.lines().any(|served| served == line), "{line} in {page}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_port_serves_without_tls_too_only_if_both_urls_name_it() {
    let directory = tempfile::tempdir().expect("a directory");
    let pki = Pki::new(directory.path(), "first");
    let (certificate, key) = pki.put("member", &pki.issue("member"));
    let [both, secure] = free_ports();
    let [http, https] = ["http", "https"].map(|scheme| format!("{scheme}://127.0.0.1:{both}"));
    let mut command = store();
    command.arg("--data-dir").arg(directory.path().join("data"));
    command.arg("--cert-file").arg(certificate).arg("--key-file").arg(key);
    command.arg(format!("--listen-client-urls={http},{https},https://127.0.0.1:{secure}"));
    command.arg("--listen-peer-urls=http://127.0.0.1:0");
    let _member = start_member(command);
    let plain = connect(&http, None).await.expect("it answers");
    plain.put(put("a", "1")).await.expect("written");
    let encrypted = connect(&https, Some(pki.client("client"))).await.expect("it answers");
    assert_eq!(value(&encrypted, "a").await.as_deref(), Some("1"));
    let refused = get(TcpStream::connect(("127.0.0.1", secure)).expect("it listens"), "/health");
    assert!(refused.contains(" 400 "), "{refused}");
}

#[test]
fn a_file_or_the_environment_say_what_flags_do() {
    let directory = tempfile::tempdir().expect("a directory");
    let socket = directory.path().join("client.sock");
    let file = directory.path().join("etcd.yaml");
    let yaml = format!(
        "name: from-file\ndata-dir: {data}\nlisten-client-urls: unix://{socket}\n\
         listen-peer-urls: http://127.0.0.1:0\nlog-level: info\n",
        data = directory.path().join("file").display(),
        socket = socket.display(),
    );
    // As PowerShell's `>` saves it.
    let utf16 = format!("\u{feff}{yaml}").replace('\n', "\r\n");
    let utf16: Vec<u8> = utf16.encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(&file, utf16).expect("written");
    let mut command = store();
    command.arg("--config-file").arg(&file);
    let mut member = start_member(command);
    let answer = get(UnixStream::connect(&socket).expect("it listens"), "/version");
    assert!(answer.contains("etcdserver"), "{answer}");
    assert!(member.log().contains("from-file"), "{}", member.log());
    assert_eq!(member.end(Signal::SIGTERM).code(), Some(0));
    assert!(!socket.exists(), "the socket is removed");

    let mut command = store();
    command
        .env("ETCD_NAME", "from-environment")
        .env("ETCD_DATA_DIR", directory.path().join("environment"))
        .env("ETCD_WAL_DIR", directory.path().join("log"))
        .env("ETCD_LISTEN_CLIENT_URLS", format!("unix://{}", socket.display()))
        .env("ETCD_LISTEN_PEER_URLS", "http://127.0.0.1:0");
    let member = start_member(command);
    assert!(member.log().contains("from-environment"), "{}", member.log());
    let log = std::fs::read_dir(directory.path().join("log")).expect("the log's directory");
    assert!(log.count() > 0, "the log lies where it was told to");
}

#[test]
fn what_cannot_be_is_refused_with_a_reason() {
    let directory = tempfile::tempdir().expect("a directory");
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let taken = format!("http://{}", taken.local_addr().expect("bound"));
    let free = "http://127.0.0.1:0";
    let yaml = directory.path().join("bad.yaml");
    std::fs::write(&yaml, "name: a\nheartbeat-interval: soon\n").expect("written");
    let yaml = yaml.to_str().expect("text");
    let garbage = directory.path().join("garbage.pem");
    std::fs::write(&garbage, "no certificate").expect("written");
    let garbage = garbage.to_str().expect("text");
    let own = directory.path().join("etcd");
    std::fs::create_dir_all(own.join("member/snap")).expect("made");
    std::fs::write(own.join("member/snap/db"), "bbolt").expect("written");
    let own = own.to_str().expect("text");
    let cluster = directory.path().join("cluster");
    std::fs::create_dir_all(cluster.join("store")).expect("made");
    std::fs::write(cluster.join("format"), "coracle data directory, layout 1\n").expect("written");
    std::fs::write(cluster.join("store/member.json"), "{}").expect("written");
    let of_cluster = cluster.join("store");
    let (cluster, of_cluster) =
        (cluster.to_str().expect("text"), of_cluster.to_str().expect("text"));
    let data = directory.path().join("data");
    let data = data.to_str().expect("text");
    let sockets = ["--listen-client-urls", free, "--listen-peer-urls", free];
    for (arguments, code, told) in [
        (vec!["--nome=a"], 2, "did you mean --name?"),
        (vec!["--discovery=https://x"], 2, "--discovery=https://x is not supported"),
        (vec!["--config-file", yaml], 2, "bad.yaml, line 2"),
        (vec!["--config-file", "/nowhere.yaml"], 2, "cannot read /nowhere.yaml"),
        (
            vec!["--listen-peer-urls", &taken, "--data-dir", data],
            1,
            "(--listen-peer-urls): Address already in use",
        ),
        (
            vec![
                "--listen-client-urls=https://127.0.0.1:0",
                "--listen-peer-urls",
                free,
                "--cert-file",
                garbage,
                "--key-file",
                garbage,
                "--data-dir",
                data,
            ],
            1,
            "garbage.pem holds no PEM certificate",
        ),
        ([&sockets[..], &["--data-dir", own]].concat(), 1, "cannot take over etcd's data"),
        ([&sockets[..], &["--data-dir", of_cluster]].concat(), 1, "with all its Secrets"),
        ([&sockets[..], &["--data-dir", cluster]].concat(), 1, "start it with `coracle up"),
        (
            [&sockets[..], &["--data-dir", data, "--initial-cluster=b=http://127.0.0.1:1"]]
                .concat(),
            2,
            "couldn't find local name \"default\"",
        ),
    ] {
        let output = store().args(&arguments).output().expect("it runs");
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {error}");
        assert!(error.contains(told), "{arguments:?}: {error}");
    }
}

/// The file in `directory` whose name ends so, of which there is one.
fn only_file(directory: &std::path::Path, end: &str) -> std::path::PathBuf {
    let entries = std::fs::read_dir(directory).expect("the directory is readable");
    let mut files = entries.map(|entry| entry.expect("an entry").path());
    let file = files.find(|path| path.to_string_lossy().ends_with(end)).expect("a file");
    assert!(files.all(|path| !path.to_string_lossy().ends_with(end)));
    file
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_with_damaged_files_says_what_to_do() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().join("data");
    let [client, peer] = free_ports();
    let endpoint = format!("http://127.0.0.1:{client}");
    let mut member = start_member(alone(&data, client, peer));
    let remote = connect(&endpoint, None).await.expect("it answers");
    remote.put(put("a", "1")).await.expect("written");
    remote.put(put("b", "2")).await.expect("written");
    drop(remote);
    assert_eq!(member.end(Signal::SIGTERM).code(), Some(0));
    let files = store::MemberFolder::new(&data).store();
    let log = only_file(&files.join("wal"), ".wal");
    let identity = files.join("member.json");
    // With sled, the member would replace the damaged files itself.
    std::fs::remove_dir_all(files.join("sled")).expect("it is removed");
    for (file, advice) in [(&log, "coracle salvage --data-dir"), (&identity, "add it anew")] {
        let whole = std::fs::read(file).expect("the file is readable");
        let mut damaged = whole.clone();
        // In the log the last acknowledged byte, in the identity file a digit.
        let last = whole.iter().rposition(|byte| byte.is_ascii_alphanumeric()).expect("a byte");
        damaged[last] ^= 1;
        std::fs::write(file, damaged).expect("the file is written");
        let output = alone(&data, client, peer).output().expect("it runs");
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(1), "{error}");
        for told in [&*file.to_string_lossy(), "damaged", "at offset", advice] {
            assert!(error.contains(told), "{told}: {error}");
        }
        std::fs::write(file, whole).expect("the file is written");
    }
    let _again = start_member(alone(&data, client, peer));
    let remote = connect(&endpoint, None).await.expect("it answers");
    assert_eq!(value(&remote, "b").await.as_deref(), Some("2"));
}

/// A member that requires client certificates of `first`'s authority, with certain common names.
fn with_client_auth(pki: &Pki, client: u16) -> Command {
    let (certificate, key) = pki.put("server", &pki.issue("server"));
    let mut command = store();
    command
        .arg("--data-dir")
        .arg(pki.directory.join("data"))
        .arg(format!("--listen-client-urls=https://127.0.0.1:{client}"))
        .arg("--listen-peer-urls=http://127.0.0.1:0")
        .arg("--cert-file")
        .arg(certificate)
        .arg("--key-file")
        .arg(key)
        .arg("--trusted-ca-file")
        .arg(pki.ca("first"))
        .args(["--client-cert-auth", "--client-cert-allowed-cn=client,other"]);
    command
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn certificates_are_demanded_and_replaced_under_load() {
    let directory = tempfile::tempdir().expect("a directory");
    let pki = Pki::new(directory.path(), "first");
    let [port] = free_ports();
    let endpoint = format!("https://127.0.0.1:{port}");
    let member = start_member(with_client_auth(&pki, port));
    for (who, tls, taken) in [
        ("the client", pki.client("client"), true),
        ("somebody else", pki.client("stranger"), false),
        ("nobody", Tls { identity: None, ..pki.client("client") }, false),
    ] {
        let connected = connect(&endpoint, Some(tls)).await;
        assert_eq!(connected.is_ok(), taken, "{who}: {connected:?}");
    }
    until("the refusal in the log", || {
        member.log().contains("rejected a connection").then_some(())
    });

    // Writes go on while certificates and authorities change.
    let worker = connect(&endpoint, Some(pki.client("client"))).await.expect("it answers");
    let (stop, written) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
    let load = tokio::spawn({
        let (stop, written) = (Arc::clone(&stop), Arc::clone(&written));
        async move {
            while !stop.load(Ordering::Relaxed) {
                let number = written.fetch_add(1, Ordering::Relaxed);
                worker.put(put("load", &number.to_string())).await.expect("written");
            }
            worker
        }
    });
    // Clients of a second authority are accepted, first beside those of the first.
    let second = Pki::new(directory.path(), "second");
    let (old, new) = (pki.authority.certificate_pem(), second.authority.certificate_pem());
    std::fs::write(pki.ca("first"), format!("{old}{new}")).expect("written");
    let newcomer = Tls { authorities: old.to_owned(), ..second.client("other") };
    connects(&endpoint, &newcomer).await;
    connects(&endpoint, &pki.client("client")).await;
    // A broken certificate is ignored; a valid one is loaded.
    std::fs::write(directory.path().join("server.crt"), "broken").expect("written");
    connects(&endpoint, &newcomer).await;
    let (_, _) = second.put("server", &second.issue("server"));
    connects(&endpoint, &second.client("client")).await;
    std::fs::write(pki.ca("first"), new).expect("written");
    let former = Tls { authorities: new.to_owned(), ..pki.client("client") };
    refuses(&endpoint, &former).await;

    let before = written.load(Ordering::Relaxed);
    until("writes over the old connection", || {
        (written.load(Ordering::Relaxed) > before).then_some(())
    });
    stop.store(true, Ordering::Relaxed);
    let worker = load.await.expect("no write failed");
    let last = (written.load(Ordering::Relaxed) - 1).to_string();
    assert_eq!(value(&worker, "load").await, Some(last));
}

/// Waits until a client with `tls` is accepted.
async fn connects(endpoint: &str, tls: &Tls) {
    settles(endpoint, tls, true).await;
}

/// Waits until a client with `tls` is refused.
async fn refuses(endpoint: &str, tls: &Tls) {
    settles(endpoint, tls, false).await;
}

async fn settles(endpoint: &str, tls: &Tls, taken: bool) {
    let deadline = tokio::time::Instant::now() + crate::member::TIMEOUT;
    loop {
        let connected = connect(endpoint, Some(tls.clone())).await;
        if connected.is_ok() == taken {
            return;
        }
        assert!(tokio::time::Instant::now() < deadline, "{connected:?}");
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_members_found_a_cluster_over_mutual_tls() {
    let directory = tempfile::tempdir().expect("a directory");
    let pki = Pki::new(directory.path(), "first");
    let ports: [u16; 6] = free_ports();
    let names = ["a", "b", "c"];
    let peer = |at: usize| format!("https://127.0.0.1:{}", ports[at + 3]);
    let client = |at: usize| format!("https://127.0.0.1:{}", ports[at]);
    let cluster: Vec<_> = (0..3).map(|at| format!("{}={}", names[at], peer(at))).collect();
    let cluster = cluster.join(",");
    let command = |at: usize| {
        let name = names[at];
        let (certificate, key) = pki.put(name, &pki.issue(name));
        let mut command = store();
        command
            .args(["--name", name])
            .arg("--data-dir")
            .arg(directory.path().join(format!("{name}.data")))
            .args(["--listen-client-urls", &client(at), "--listen-peer-urls", &peer(at)])
            .args(["--initial-cluster", &cluster, "--initial-cluster-token", "three"]);
        for (flag, path) in [
            ("--cert-file", &certificate),
            ("--key-file", &key),
            ("--peer-cert-file", &certificate),
            ("--peer-key-file", &key),
            ("--trusted-ca-file", &pki.ca("first")),
            ("--peer-trusted-ca-file", &pki.ca("first")),
        ] {
            command.arg(flag).arg(path);
        }
        command.args(["--client-cert-auth", "--peer-client-cert-auth"]);
        command.arg("--peer-cert-allowed-cn=a,b,c");
        command
    };
    let mut members: Vec<Process> = (0..3).map(|at| Process::start(command(at))).collect();
    for member in &mut members {
        await_member(member);
    }
    let tls = Some(pki.client("client"));
    let first = connect(&client(0), tls.clone()).await.expect("it answers");
    first.put(put("a", "1")).await.expect("written");
    let third = connect(&client(2), tls.clone()).await.expect("it answers");
    assert_eq!(value(&third, "a").await.as_deref(), Some("1"));
    let mut told: Vec<String> = third
        .members()
        .await
        .expect("members are told")
        .into_iter()
        .map(|member| member.name)
        .collect();
    told.sort();
    assert_eq!(told, names);
    // A certificate of the right authority with a name that no member has is refused.
    let stranger = pki.client("stranger");
    let refused = connect(&peer(0), Some(stranger)).await;
    assert!(refused.is_err());
    members[0].wait_for_log("rejected a connection");

    // Two members suffice; a restarted one ignores the flags of its first start.
    let _ = members.remove(0);
    second_put(&third).await;
    let mut anew = command(0);
    anew.arg("--initial-cluster=stale=https://127.0.0.1:1");
    let _again = start_member(anew);
    let first = connect(&client(0), tls).await.expect("it answers");
    assert_eq!(value(&first, "a").await.as_deref(), Some("2"));
}

/// Writes once there is a leader again.
async fn second_put(remote: &Remote) {
    let deadline = tokio::time::Instant::now() + crate::member::TIMEOUT;
    while let Err(error) = remote.put(put("a", "2")).await {
        assert!(tokio::time::Instant::now() < deadline, "{error}");
    }
}

#[test]
fn made_certificates_serve_and_stay() {
    let directory = tempfile::tempdir().expect("a directory");
    let data = directory.path().join("data");
    let command = || {
        let mut command = store();
        command.arg("--data-dir").arg(&data).args([
            "--auto-tls",
            "--peer-auto-tls",
            "--listen-client-urls=https://127.0.0.1:0",
            "--listen-peer-urls=https://127.0.0.1:0",
        ]);
        command
    };
    let mut member = start_member(command());
    assert_eq!(member.end(Signal::SIGTERM).code(), Some(0));
    let made = std::fs::read(data.join("fixtures/client/cert.pem")).expect("it was made");
    assert!(data.join("fixtures/peer/key.pem").is_file());
    drop(start_member(command()));
    assert_eq!(std::fs::read(data.join("fixtures/client/cert.pem")).expect("it is there"), made);
}

#[test]
fn a_store_is_created_anew_in_place_one_member_at_a_time() {
    let directory = tempfile::tempdir().expect("a directory");
    let members = crate::member::three::Members::on_free_ports();
    let start = |index, name| members.start(index, directory.path(), name);
    let mut running = [0, 1, 2].map(|index| start(index, "old"));
    (0..3).for_each(|index| drop(members.ctl(index, "put key old")));

    running[0].end(Signal::SIGTERM);
    let mut refused = start(0, "new");
    assert!(!refused.wait().success() && refused.whole_log().contains("another history"));
    // Its supervisor starts it again, which succeeds once the old store has lost its quorum.
    for index in [1, 0, 2] {
        if index != 0 {
            running[index].end(Signal::SIGTERM);
        }
        running[index] = start(index, "new");
    }
    for index in 0..3 {
        assert_eq!(members.ctl(index, "get key") + &members.ctl(index, "alarm list"), "");
    }
}

#[test]
fn an_empty_cluster_of_two_members_without_their_disks_displaces_no_store() {
    let directory = tempfile::tempdir().expect("a directory");
    let members = crate::member::three::Members::on_free_ports();
    let start = |index| members.start(index, directory.path(), "a");
    let running = [0, 1, 2].map(start);
    (0..3).for_each(|index| drop(members.ctl(index, "put key kept")));
    for mut member in running {
        member.end(Signal::SIGTERM);
    }

    let without_disks =
        [1, 2].map(|index| members.start(index, &directory.path().join("root"), "a"));
    members.ctl(1, "put key stray");
    let mut refused = start(0);
    assert!(!refused.wait().success() && refused.whole_log().contains("another history"));
    drop(without_disks);

    let _running = [0, 1, 2].map(start);
    assert_eq!(members.ctl(0, "get key"), "key\nkept\n");
}

#[test]
fn a_member_whose_disk_was_away_for_one_start_serves_again_without_a_command() {
    let directory = tempfile::tempdir().expect("a directory");
    let members = crate::member::three::Members::on_free_ports();
    let mut running = [0, 1, 2].map(|index| members.start(index, directory.path(), "a"));
    members.ctl(2, "put key early");
    running[2].end(Signal::SIGTERM);

    let mut without_disk = members.command(2, &directory.path().join("root"), "a");
    without_disk.arg("--initial-cluster-state=existing");
    running[2] = Process::start(without_disk);
    members.ctl(2, "put key late");
    running[2].end(Signal::SIGTERM);

    running[2] = members.start(2, directory.path(), "a");
    assert_eq!(members.ctl(2, "get key"), "key\nlate\n");
    assert!(directory.path().join("a-2/member/coracle/set-aside-1/member.json").exists());
}
