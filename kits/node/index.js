// A process of `coracle test-cluster`, and the commands `coracle test`. index.d.ts describes the API.
// One CommonJS file serves `import` too: Node finds the names in the assignment to module.exports.
const { execFile, spawn } = require("node:child_process");
const fs = require("node:fs");
const { devNull, tmpdir } = require("node:os");
const { join } = require("node:path");
const { createInterface } = require("node:readline");

/** @import * as api from "./index" */
/** @import { Socket } from "node:net" */

/** @type {typeof api.findBinary} */
function findBinary() {
  if (process.env.CORACLE) return process.env.CORACLE;
  try {
    return require.resolve(`coracle-kube-${process.platform}-${process.arch}/coracle`);
  } catch (error) {
    if (/** @type {NodeJS.ErrnoException} */ (error).code !== "MODULE_NOT_FOUND") throw error;
    return "coracle";
  }
}

const FLAGS = new Map([
  ["crds", "--crds"],
  ["apply", "--apply"],
  ["nodes", "--nodes"],
  ["level", "--level"],
  ["rules", "--rules"],
  ["state", "--from"],
  ["clockStart", "--clock-start"],
  ["controllerAccount", "--controller-account"],
]);

/** @param {api.Options} options */
function flagsOf(options) {
  return Object.entries(options).flatMap(([name, values]) => {
    const flag = FLAGS.get(name);
    if (!flag) throw new TypeError(`there is no option ${name}; use ${[...FLAGS.keys()].join(", ")}, flags or binary`);
    return [values ?? []].flat().map((value) => `${flag}=${value}`);
  });
}

/** A file without a name. A pipe would fill up and stall the cluster while the test runs synchronous code. */
function openLog() {
  const directory = fs.mkdtempSync(join(tmpdir(), "coracle-log-"));
  const file = fs.openSync(join(directory, "log"), "a+");
  fs.rmSync(directory, { recursive: true });
  /** @type {string | undefined} */
  let whole;
  const read = () => {
    if (whole !== undefined) return whole;
    const buffer = Buffer.alloc(fs.fstatSync(file).size);
    return buffer.toString("utf8", 0, fs.readSync(file, buffer, 0, buffer.length, 0));
  };
  const close = () => {
    if (whole !== undefined) return;
    whole = read();
    fs.closeSync(file);
  };
  return { file, read, close };
}

/** @type {Set<string>} The kubeconfigs of the running clusters. */
const running = new Set();
/** @type {Record<string, string | undefined>} */
let before = {};

/**
 * Keeps code that loads the default configuration from the developer's own cluster, and from that of a pod.
 * @param {() => unknown} edit Changes `running`.
 */
function changeDefault(edit) {
  const { KUBECONFIG, KUBERNETES_SERVICE_HOST } = process.env;
  if (running.size === 0) before = { KUBECONFIG, KUBERNETES_SERVICE_HOST };
  edit();
  // Of several clusters, nobody can tell which is the caller's.
  const during = { KUBECONFIG: running.size > 1 ? devNull : [...running][0], KUBERNETES_SERVICE_HOST: undefined };
  for (const [name, value] of Object.entries(running.size === 0 ? before : during)) {
    if (value === undefined) delete process.env[name];
    else process.env[name] = value;
  }
}

/** @type {typeof api.start} */
async function start({ binary = findBinary(), flags = [], ...options } = {}) {
  const args = ["test-cluster", ...flagsOf(options), ...flags];
  const log = openLog();
  // jest gives tests a copy of process.env, which spawn would not see.
  const child = spawn(binary, args, { env: process.env, stdio: ["pipe", "pipe", log.file] });
  const ended = new Promise((resolve) => child.once("close", resolve));
  const [stdin, stdout] = /** @type {[Socket, Socket]} */ ([child.stdin, child.stdout]);
  const stop = async () => {
    child.ref();
    stdin.destroy();
    await ended;
    log.close();
    changeDefault(() => running.delete(ready?.kubeconfig));
  };

  let line = "";
  /** @type {Pick<api.Cluster, "server" | "version" | "pid" | "kubeconfig" | "controllerKubeconfig">} */
  let ready;
  try {
    line = await new Promise((resolve, reject) => {
      child.once("error", reject);
      ended.then(() => resolve(""));
      createInterface({ input: stdout }).once("line", resolve);
    });
    ready = JSON.parse(line);
  } catch (cause) {
    await stop();
    if (child.pid) throw new Error(`${binary} test-cluster did not start:\n${line}${log.read()}`);
    throw new Error(`cannot run ${binary}: set CORACLE to the program's path, or add it to PATH`, { cause });
  }
  // A cluster that nobody stops must not keep the test runner alive.
  for (const handle of [child, stdin, stdout]) handle.unref();
  changeDefault(() => running.add(ready.kubeconfig));
  return { ...ready, ...controls(binary, ready.kubeconfig), log: log.read, stop, [Symbol.asyncDispose]: stop };
}

/**
 * @param {string} binary
 * @param {string} kubeconfig
 * @returns {Omit<api.Cluster, "server" | "version" | "pid" | "kubeconfig" | "controllerKubeconfig" | "log" | "stop" | symbol>}
 */
function controls(binary, kubeconfig) {
  /** @type {api.Cluster["command"]} */
  const command = (args, stdin) =>
    new Promise((resolve, reject) => {
      const options = { env: { ...process.env, KUBECONFIG: kubeconfig }, maxBuffer: Number.POSITIVE_INFINITY };
      const child = execFile(binary, ["test", ...args], options, (error, output, message) => {
        if (error) reject(new Error(`coracle test ${args.join(" ")} failed:\n${message || error.message}`));
        else resolve(output);
      });
      // A command that ends before it has read its input tells why in its own message.
      child.stdin?.on("error", () => {}).end(stdin);
    });
  /** @param {string[]} args */
  const run = async (...args) => void (await command(args));
  return {
    command,
    setRules: async (rules) => {
      await command(["rules", "set", "-"], typeof rules === "string" ? rules : JSON.stringify(rules));
    },
    clearRules: () => run("rules", "clear"),
    addNode: (name, ...flags) => run("node", "add", name, ...flags),
    stopNode: (name) => run("node", "stop", name),
    startNode: (name) => run("node", "start", name),
    removeNode: (name) => run("node", "rm", name),
    report: async (...flags) => JSON.parse(await command(["report", "-o", "json", ...flags])),
    waitUntilQuiet: (...flags) => run("quiet", ...flags),
    save: (file) => run("save", ...(file ? [file] : [])),
    reset: (file) => run("reset", ...(file ? [file] : [])),
    now: async () => new Date(JSON.parse(await command(["clock", "-o", "json"])).now),
    advance: (duration, ...flags) => run("clock", "advance", duration, ...flags),
  };
}

module.exports = { findBinary, start };
