//! Long-running commands (`watch`, `lease keep-alive`, `lock`, `elect`, `make-mirror`) over restarts of a
//! stock etcd, and together with stock etcdctl.

use tests::eventually;

use super::{Server, follow, free_port, ours, run, server, stock, terminate};

fn start() -> Server {
    Server::start(&server(), free_port())
}

#[test]
#[ignore = "needs etcd"]
fn the_next_endpoint_is_tried() {
    let server = start();
    let dead = format!("127.0.0.1:{}", free_port());
    let both = format!("http://{dead},{}", server.endpoint);
    assert_eq!(run(&ours(), &["--endpoints", &both, "put", "k", "v"], "").stdout, "OK\n");
    let twice = ["--endpoints", &dead, "--endpoints", &server.endpoint, "get", "k"];
    assert_eq!(run(&ours(), &twice, "").stdout, "k\nv\n");
    let none = run(&ours(), &["--endpoints", &dead, "get", "k"], "");
    assert_eq!(none.code, Some(1));
    assert!(none.stderr.contains(&dead) && none.stderr.contains("refused"), "{none:?}");
    let health = run(&ours(), &["--endpoints", &both, "endpoint", "health"], "");
    assert_eq!(health.code, Some(1));
    assert!(health.stdout.contains(&format!("{} is healthy", server.endpoint)), "{health:?}");
    assert!(health.stderr.contains(&format!("{dead} is unhealthy")), "{health:?}");
    let status = run(&ours(), &["--endpoints", &both, "endpoint", "status"], "");
    assert_eq!((status.code, status.stdout.lines().count()), (Some(1), 1), "{status:?}");
}

#[test]
#[ignore = "needs etcd"]
fn unix_sockets_are_endpoints() {
    let server = start();
    let socket = server.socket();
    assert_eq!(run(&ours(), &["--endpoints", &socket, "put", "k", "v"], "").stdout, "OK\n");
}

#[test]
#[ignore = "needs etcd"]
fn a_watch_outlives_its_server_and_its_token() {
    let server = start();
    for words in [
        &["user", "add", "root:secret"][..],
        &["auth", "enable"],
        &["--user", "root:secret", "put", "k", "before"],
    ] {
        assert_eq!(server.ours(words).code, Some(0), "{words:?}");
    }
    let watch = ["--user", "root:secret", "watch", "k", "--rev", "1"];
    let watching = server.follow(&ours(), &watch);
    assert_eq!(watching.take(3), ["PUT", "k", "before"]);
    // Tokens are lost with the process that issued them.
    let server = server.restart();
    let put = server.ours(&["--user", "root:secret", "put", "k", "after"]);
    assert_eq!(put.code, Some(0), "{put:?}");
    assert_eq!(watching.take(3), ["PUT", "k", "after"]);
    assert!(watching.try_line().is_none(), "nothing comes twice");
}

#[test]
#[ignore = "needs etcd"]
fn a_lease_is_kept_over_a_restart() {
    let server = start();
    let granted = server.ours(&["lease", "grant", "6"]);
    let id = granted.stdout.split_whitespace().nth(1).expect("an id").to_owned();
    let keeping = server.follow(&ours(), &["lease", "keep-alive", &id]);
    let kept = format!("lease {id} keepalived with TTL(6)");
    assert_eq!(keeping.take(1), [kept.as_str()]);
    let server = server.restart();
    assert_eq!(keeping.take(1), [kept.as_str()]);
    assert_eq!(server.ours(&["lease", "revoke", &id]).code, Some(0));
    assert_eq!(keeping.take(1), [format!("lease {id} expired or revoked.")]);
}

#[test]
#[ignore = "needs etcd"]
fn a_lock_is_one_with_stock_etcdctls() {
    let (server, stock) = (start(), stock());
    let order: [(&std::path::Path, &std::path::Path); 2] = [(&stock, &ours()), (&ours(), &stock)];
    for (first, second) in order {
        let holding = server.follow(first, &["lock", "l"]);
        let held = holding.take(2);
        assert!(held[0].starts_with("l/"), "{held:?}");
        let waiting = server.follow(second, &["lock", "l"]);
        let waits =
            || server.ours(&["get", "l/", "--prefix", "--keys-only"]).stdout.lines().count();
        eventually("the second's place in the queue", || waits() == 4);
        assert!(waiting.try_line().is_none());
        assert_eq!(terminate(holding), Some(0));
        assert_ne!(waiting.take(2)[0], held[0]);
        assert_eq!(terminate(waiting), Some(0));
        eventually("an empty queue", || waits() == 0);
    }
}

#[test]
#[ignore = "needs etcd"]
fn an_election_is_watched() {
    let server = start();
    let listening = server.follow(&ours(), &["elect", "-l", "e"]);
    let first = server.follow(&ours(), &["elect", "e", "one"]);
    assert_eq!(first.take(2)[1], "one");
    assert_eq!(listening.take(2)[1], "one");
    let second = server.follow(&ours(), &["elect", "e", "two"]);
    let candidates =
        || server.ours(&["get", "e/", "--prefix", "--keys-only"]).stdout.lines().count();
    eventually("the second candidate", || candidates() == 4);
    assert_eq!(terminate(first), Some(0));
    assert_eq!(second.take(2)[1], "two");
    assert_eq!(listening.take(2)[1], "two");
    assert_eq!(terminate(second), Some(0));
    assert_eq!(terminate(listening), Some(0));
}

#[test]
#[ignore = "needs etcd"]
fn a_mirror_follows() {
    let (source, destination) = (start(), start());
    for number in 0..5 {
        let key = format!("a/{number}");
        assert_eq!(source.ours(&["put", &key, "old"]).code, Some(0));
    }
    source.ours(&["put", "b", "other"]);
    let words = ["make-mirror", "--prefix", "a/", "--dest-prefix", "z/", "--max-txn-ops", "2"];
    let words = [&words[..], &[destination.endpoint.as_str()]].concat();
    let mirroring = source.follow(&ours(), &words);
    let copied = || destination.ours(&["get", "", "--prefix", "--keys-only"]).stdout;
    eventually("the copy", || copied() == "z/0\n\nz/1\n\nz/2\n\nz/3\n\nz/4\n\n");
    source.ours(&["put", "a/1", "new"]);
    source.ours(&["del", "a/", "a/1", "--range"]);
    let all = || destination.ours(&["get", "", "--prefix"]).stdout;
    let expected = "z/1\nnew\nz/2\nold\nz/3\nold\nz/4\nold\n";
    eventually("the changes", || all() == expected);
    assert_eq!(terminate(mirroring), None, "it ends by the signal alone");
}

#[test]
#[ignore = "needs etcd"]
fn progress_is_told_when_asked_for() {
    let server = start();
    let words = ["--endpoints", server.endpoint.as_str(), "watch", "-i"];
    let mut watching = follow(&ours(), &words, "watch k --rev 1\n");
    server.ours(&["put", "k", "v"]);
    assert_eq!(watching.take(3), ["PUT", "k", "v"]);
    watching.write("progress\n");
    assert_eq!(watching.take(1), ["progress notify: 2"]);
}
