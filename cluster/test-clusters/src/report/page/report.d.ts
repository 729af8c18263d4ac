// The JSON of the report, as ../model.rs writes it.

export interface Target {
  group?: string;
  resource: string;
  /** Only the history knows it. */
  kind?: string;
  namespace?: string;
  name?: string;
}

export interface Action extends Target {
  user: string;
  verb: string;
}

export interface Change extends Target {
  type: "created" | "updated" | "deleted";
  resourceVersion: string;
  fields: { path: string; from?: unknown; to?: unknown; hunks?: string[] }[];
  moreFields: number;
}

export interface Entry extends Action {
  at: number;
  seconds: number;
  code?: number;
  outcome: "ok" | "unchanged" | "denied" | "failed" | "fault";
  message?: string;
  faults?: string[];
  changes?: Change[];
  /** Names and texts that a change of the history has in place of an answer. */
  facts?: [string, string][];
  /** The summary of a change of the history. */
  gist?: string;
}

export interface Downtime {
  at: number;
  seconds: number;
  exitCode: number | null;
}

export interface Report {
  since: string;
  seconds: number;
  users: { name: string; kind: "client" | "administrator" | "builtIn"; requests: number }[];
  requests: (Action & Record<"count" | "failed" | "denied" | "unchanged" | "faults", number>)[];
  denials: (Action & { count: number })[];
  refusals: (Action & { code: number; count: number; message: string })[];
  unchangedWrites: (Action & { count: number })[];
  loops: (Target & {
    user: string;
    writes: number;
    seconds: number;
    fields: string[];
    others: string[];
    refused: number;
    refusal?: string;
  })[];
  timeline: Entry[];
  downtimes?: Downtime[];
  run?: {
    hasPassed: boolean;
    verdict: string;
    command: string;
    downtimes: Downtime[];
    controllerLog: string;
    output?: string;
    differences?: string[];
  };
}

export interface Data {
  report: Report;
  role: string;
  /** Sentences about what the limits of the record have dropped. */
  dropped: string[];
  /** True for `coracle history`, which has only the timeline, in the time of day. */
  isHistory?: boolean;
  /** For the history: its cluster, and how far back it reaches. */
  cluster?: string;
  reach?: string | null;
}
