//! Kernels, resolvers and layouts of other distributions than Debian, imitated by filters and mounts.

use nix::libc;
use tests::Shell;

use super::machine::serve_names;

/// Runs a pod of the built-in image until it is ready.
fn start_pod(shell: &Shell, name: &str, spec: &str) {
    shell.ok(&format!(
        r#"kubectl run {name} --image coracle/hello:1 --overrides '{{"spec": {{{spec}}}}}'
        kubectl wait --for condition=Ready pod/{name} --timeout 80s"#
    ));
}

/// Lets this thread, and what it starts, find no `mount_setattr`, as on Linux 5.10.
fn imitate_old_kernel() {
    let step = |code: u32, jf: u8, k: u32| libc::sock_filter { code: code as u16, jt: 0, jf, k };
    let mut steps = [
        step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0),
        step(libc::BPF_JMP | libc::BPF_JEQ, 1, libc::SYS_mount_setattr as u32),
        step(libc::BPF_RET, 0, libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32),
        step(libc::BPF_RET, 0, libc::SECCOMP_RET_ALLOW),
    ];
    let program = libc::sock_fprog { len: steps.len() as u16, filter: steps.as_mut_ptr() };
    // SAFETY: the kernel copies the program, which outlives the call.
    let result =
        unsafe { libc::prctl(libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER, &raw const program) };
    assert_eq!(result, 0);
}

#[test]
fn an_old_kernel_is_named_and_runs_only_simulated_pods() {
    let shell = Shell::new();
    imitate_old_kernel();
    let report = shell.run("coracle doctor");
    assert!(report.code == Some(1) && report.stdout.contains("Linux 5.12"), "{report:?}");
    for flags in ["", "--nodes 2", "--runtime containers", "--isolated", "--isolated-if-new"] {
        shell.refuses(&format!("coracle up -d --cluster real {flags}"), "Linux 5.12");
    }
    shell.ok("coracle up -d --runtime hollow; coracle down; coracle start");
    let report = shell.ok("coracle doctor --host-only");
    assert!(report.contains("Linux 5.12"), "{report}");
}

#[test]
fn doctor_runs_pods_without_a_cluster_and_leaves_nothing() {
    let shell = Shell::new();
    serve_names("127.0.0.53", 1);
    shell.ok("echo nameserver 127.0.0.53 >/etc/resolv.conf; mkdir tmp");
    let state = || shell.ok("coracle ls; ip -brief link; ls -A tmp; ls -A .kube || true");
    let before = state();
    let report = shell.ok("TMPDIR=$PWD/tmp coracle doctor");
    for action in ["reach another through its Service", "resolve an outside name"] {
        assert!(report.contains(&format!("a pod can {action}")), "{report}");
    }
    assert_eq!(state(), before);

    shell.ok(r#"TMPDIR=$PWD/tmp coracle doctor >report &
        until compgen -G 'tmp/*/lock' >/dev/null; do kill -0 $!; sleep 0.05; done; kill $!"#);
    tests::eventually("nothing of an interrupted run", || state() == before);
}

#[test]
fn pods_resolve_names_with_whatever_the_c_library_takes() {
    let shell = Shell::new();
    serve_names("127.0.0.1", 7);
    // No server means the host itself, whose loopback no pod reaches.
    shell.ok(r"printf '# B\374ro\n' | tee /etc/resolv.conf >>/etc/hosts");
    shell.ok("coracle up -d --runtime containers");
    for (name, spec) in [("usual", ""), ("own", r#""dnsPolicy": "Default""#)] {
        start_pod(&shell, name, spec);
        for (asked, answer) in [("db.test.", "192.0.2.7"), ("host.coracle.internal.", "10.244.0.1")]
        {
            let lookup = format!("kubectl exec {name} -- nslookup {asked}");
            tests::eventually(&lookup, || shell.run(&lookup).stdout.contains(answer));
        }
    }
}

#[test]
fn an_isolated_node_follows_the_links_of_its_machine() {
    let shell = Shell::new();
    // As on openSUSE, with one more link on the way as on NixOS.
    shell.ok("mkdir -p /var/lib/authorities/pem; echo trusted >/var/lib/authorities/pem/ca.pem
        chmod -R a+rX /var/lib/authorities; ln -s /var/lib/authorities /etc/static
        rm -r /etc/ssl/certs; ln -s ../static/pem /etc/ssl/certs
        coracle up -d --isolated");
    let node = "$(kubectl get nodes -o jsonpath={..metadata.name})";
    let line = format!("coracle node exec {node} cat /etc/ssl/certs/ca.pem");
    assert_eq!(shell.ok(&line), "trusted");
}

#[test]
fn the_printed_rules_lead_pods_past_a_vpns_exit_node() {
    let shell = Shell::new();
    shell.ok("coracle up -d --runtime containers");
    start_pod(&shell, "web", "");
    shell.ok("ip link add vpn type bridge; ip link set vpn up
        ip route add default dev vpn table 52; ip rule add priority 5270 lookup 52");
    let report = shell.run("coracle doctor --host-only").stdout;
    let fix = report.lines().find_map(|line| line.split_once("fix: sudo ip rule"));
    let (_, rest) = fix.expect(&report);
    shell.ok(&format!("ip rule{}; coracle doctor", rest.replace("sudo ", "")));
}
