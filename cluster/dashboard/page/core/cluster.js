// The cluster's state as the command streams it, and the state of that stream.

import { Refused, repeat, streamLines } from "./client.js";
import { redraw } from "./drawing.js";

/** @import { Update } from "../api.d.ts" */

/** The command sends a line every 2 s. */
const SILENCE_TIMEOUT_MS = 8000;

/** @type {Update} */
export const cluster = {};

export const stream = {
  /** @type {"connecting" | "open" | "lost" | "unauthorized"} */
  state: "connecting",
  /** @type {number | undefined} When the page was last known to be up to date. */
  lastLive: undefined,
};

export const isLive = () => stream.state === "open" && cluster.link?.state === "live";

/** @param {Update} update */
function apply(update) {
  if (stream.state === "unauthorized") {
    // This is another run, which may show another cluster.
    for (const section of Object.keys(cluster)) Reflect.deleteProperty(cluster, section);
  }
  Object.assign(cluster, update);
  stream.state = "open";
  if (isLive()) stream.lastLive = Date.now();
  redraw();
}

/** @param {AbortSignal} signal */
async function readUpdates(signal) {
  const silence = new AbortController();
  const startTimer = () => setTimeout(() => silence.abort(), SILENCE_TIMEOUT_MS);
  let timer = startTimer();
  for await (const lines of streamLines("state", { signal: AbortSignal.any([signal, silence.signal]) })) {
    clearTimeout(timer);
    timer = startTimer();
    for (const line of lines) apply(JSON.parse(line));
  }
  stream.state = "lost";
}

export function followCluster() {
  repeat(new AbortController().signal, readUpdates, (error) => {
    stream.state = error instanceof Refused && error.status === 401 ? "unauthorized" : "lost";
  });
}
