/** The flags of `coracle test-cluster`. */
export interface Options {
  crds?: readonly string[];
  apply?: readonly string[];
  nodes?: number;
  level?: "api" | "cleanup" | "cluster";
  rules?: string;
  /** A file of {@link Cluster.save}: the flag --from. */
  state?: string;
  clockStart?: string;
  controllerAccount?: string;
  /** Further flags, passed as they are. */
  flags?: readonly string[];
  /** The program; by default that of {@link findBinary}. */
  binary?: string;
}

export interface Rules {
  pods?: readonly object[];
  faults?: readonly object[];
}

/** A running cluster. Durations are written as on the command line, such as "200ms" or "24h". */
export interface Cluster {
  readonly server: string;
  readonly version: string;
  readonly pid: number;
  /** The administrator's file, for the test itself. */
  readonly kubeconfig: string;
  /** The file for the controller under test, which faults and the report aim at. */
  readonly controllerKubeconfig: string;
  /** Ends the cluster and waits for that. A second call does nothing. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
  /** The log of the cluster so far. */
  log(): string;
  /** Runs `coracle test ARGS` on this cluster, and returns its output. */
  command(args: readonly string[], stdin?: string): Promise<string>;
  /** Replaces the lists `pods` and `faults`, as far as the document has them. A string is YAML or JSON. */
  setRules(rules: string | Rules): Promise<void>;
  clearRules(): Promise<void>;
  /** Adds a hollow node, with flags such as "--label=zone=a". */
  addNode(name: string, ...flags: string[]): Promise<void>;
  stopNode(name: string): Promise<void>;
  startNode(name: string): Promise<void>;
  removeNode(name: string): Promise<void>;
  /** The JSON of `coracle test report FLAGS`. */
  report(...flags: string[]): Promise<Record<string, unknown>>;
  /** Runs `coracle test quiet FLAGS`, such as "--for=500ms". */
  waitUntilQuiet(...flags: string[]): Promise<void>;
  /** Saves the state in the cluster's memory, or in a file for {@link Options.state} and `reset`. */
  save(file?: string): Promise<void>;
  /** Brings the running cluster back to the saved state. */
  reset(file?: string): Promise<void>;
  /** The time of the cluster's clock. */
  now(): Promise<Date>;
  /** Moves the cluster's clock on by a duration, or to "now". With "--step" it stops at every timer. */
  advance(duration: string, ...flags: string[]): Promise<void>;
}

/** The program that CORACLE names, else the one of this platform's package, else `coracle` for a search in PATH. */
export function findBinary(): string;

/** Starts a cluster, which ends with `stop` or with this process. The error of a failed start has the log. */
export function start(options?: Options): Promise<Cluster>;
