// The installed packages under node:test, as an ES module.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { findBinary, start } from "coracle-kube";

/**
 * The output or the error.
 * @param {string} kubeconfig
 * @param {string} line
 */
function kubectl(kubeconfig, line) {
  const done = spawnSync("kubectl", ["--cache-dir=", `--kubeconfig=${kubeconfig}`, ...line.split(" ")]);
  return `${done.stdout}${done.stderr}`;
}

test("the controller meets faults and is in the report", async (t) => {
  const cluster = await start({ crds: ["../../testdata/widgets.yaml"], level: "api" });
  t.after(cluster.stop);
  await cluster.setRules({ faults: [{ fault: "error", resource: "widgets", times: "always" }] });
  assert.match(kubectl(cluster.kubeconfig, "get widgets"), /No resources found/);
  assert.match(kubectl(cluster.controllerKubeconfig, "get widgets"), /leader changed/);
  await cluster.clearRules();
  assert.match(kubectl(cluster.controllerKubeconfig, "get widgets"), /No resources found/);
  await cluster.waitUntilQuiet();
  assert.match(JSON.stringify((await cluster.report("--user=controller")).requests), /widgets/);
  await assert.rejects(cluster.setRules("faults: [{fault: error, verbb: get}]"), /verbb/);
});

test("states, nodes and the clock are controlled", async (t) => {
  const cluster = await start({ nodes: 2, clockStart: "-48h" });
  t.after(cluster.stop);
  await cluster.save();
  assert.match(kubectl(cluster.kubeconfig, "create configmap late"), /created/);
  await cluster.reset();
  assert.match(kubectl(cluster.kubeconfig, "get configmap late"), /NotFound/);

  await cluster.addNode("extra");
  await cluster.stopNode("extra");
  await cluster.startNode("extra");
  assert.equal(kubectl(cluster.kubeconfig, "get nodes -o name").match(/^node\//gm)?.length, 3);
  await cluster.removeNode("extra");
  assert.match(kubectl(cluster.kubeconfig, "get node extra"), /NotFound/);

  const [before, day] = [Number(await cluster.now()), 24 * 3600 * 1000];
  assert.ok(before + day < Date.now());
  await cluster.advance("24h");
  assert.ok(Number(await cluster.now()) >= before + day);
});

test("a failed start tells why", async () => {
  await assert.rejects(start({ apply: ["no-such-manifest.yaml"] }), /no-such-manifest.yaml/);
  await assert.rejects(start({ binary: "/no/coracle" }), /cannot run \/no\/coracle/);
  // @ts-expect-error
  await assert.rejects(start({ crd: [] }), /there is no option crd/);
});

test("a cluster that nobody stops lets its program end, and ends with it", { timeout: 60_000 }, async (t) => {
  assert.match(findBinary(), /node_modules\/coracle-kube-linux-\w+\/coracle$/);
  const program = "require('coracle-kube').start().then((cluster) => process.stdout.write(cluster.kubeconfig))";
  const done = spawnSync(process.execPath, ["-e", program], { encoding: "utf8", timeout: 60_000 });
  assert.equal(done.status, 0, done.stderr);
  assert.match(done.stdout, /^\//);
  while (existsSync(done.stdout)) await setTimeout(10, null, { signal: t.signal });
});

test("the default is the only cluster, or none", async () => {
  process.env.KUBECONFIG = "own";
  const first = await start({ level: "api" });
  assert.equal(process.env.KUBECONFIG, first.kubeconfig);
  const second = await start({ level: "api" });
  assert.equal(process.env.KUBECONFIG, "/dev/null");
  await first.stop();
  assert.equal(process.env.KUBECONFIG, second.kubeconfig);
  await second.stop();
  assert.equal(process.env.KUBECONFIG, "own");
});
