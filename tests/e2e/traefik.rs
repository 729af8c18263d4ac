//! The ports 80 and 443 of a cluster that has k3s's Traefik, for which a pod of `coracle/hello` stands.

use tests::{Shell, eventually};

use crate::services::curl_finds;

const KUBECTL: &str = "kubectl --kubeconfig data/admin.kubeconfig";
const TRAEFIK: &str = "---
{apiVersion: v1, kind: Service, metadata: {name: traefik, labels: {coracle.io/replaces-ingress: a}},
  spec: {type: LoadBalancer, selector: {run: traefik}, ports: [{name: a, port: 80, targetPort: 8080},
    {name: b, port: 443, targetPort: 8080}, {name: c, port: 81, targetPort: 8080}]}}
---
{apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {controller: traefik.io/a},
  metadata: {name: traefik, labels: {coracle.io/replaces-ingress: a}}}";

fn start(shell: &Shell, flags: &str) {
    shell.start(&format!(
        "coracle server --k3s-defaults --k3s-dir k3s --runtime containers --node-name one {flags}"
    ));
}

#[test]
fn the_built_in_proxy_serves_beside_traefik_while_something_needs_it() {
    let shell = Shell::new().with_data_dir("data");
    let kubectl = |line: &str| shell.ok(&format!("{KUBECTL} {line}"));
    let reports =
        |text: &str| eventually(text, || shell.run("coracle status").stdout.contains(text));
    start(&shell, "");
    for (namespace, name) in [("kube-system", "traefik"), ("default", "site")] {
        let run = format!("{KUBECTL} -n {namespace} run {name} --image coracle/hello:1");
        eventually(name, || shell.run(&run).succeeded());
    }
    kubectl("expose pod site --port 80 --target-port 8080");
    shell.ok(&format!("echo '{TRAEFIK}' | {KUBECTL} -n kube-system create -f -"));
    let node = kubectl("get node one -o jsonpath={.status.addresses[0].address}");
    let answers = |pod: &str, host: &str| {
        for address in [node.as_str(), "127.0.0.1"] {
            curl_finds(&format!("hello from {pod}"), &format!("-H Host:{host} {address}"));
        }
    };
    let addresses = || kubectl("get ingress site -o jsonpath={.status.loadBalancer.ingress}");
    answers("traefik", "site.test");
    reports("HTTP ports  Traefik");
    shell.ok("coracle logs ingress 2>&1 | grep 'belong to Traefik'");

    kubectl("create ingress site --class nginx --rule 'site.test/*=site:80'");
    answers("site", "site.test");
    answers("traefik", "other.test");
    curl_finds("hello from traefik", &format!("{node}:81"));
    reports("for the Ingress default/site");
    shell.ok("coracle explain https://other.test/ | grep Traefik");
    eventually("an address", || !addresses().is_empty());

    // A rule for all hosts leaves Traefik those that it names.
    kubectl("create ingress rest --class nginx --rule '/*=site:80'");
    kubectl("create ingress named --class traefik --rule 'named.test/*=site:80'");
    answers("site", "other.test");
    answers("traefik", "named.test");
    kubectl("create ingress wide --class traefik --rule '*.wide.test/*=site:80'");
    answers("traefik", "a.wide.test");

    kubectl(
        r#"-n kube-system patch service traefik -p '{"spec": {"externalTrafficPolicy": "Local"}}'"#,
    );
    answers("traefik", "site.test");
    reports("externalTrafficPolicy: Local rules out");
    eventually("no address", || addresses().is_empty());

    shell.ok("coracle down");
    start(&shell, "--ingress-buffer-uploads");
    answers("site", "named.test");
    reports("rules out the built-in proxy for --ingress-buffer-uploads");
    answers("site", "named.test");
    curl_finds("hello from traefik", &format!("{node}:81"));
    shell.ok("coracle rm");
}
