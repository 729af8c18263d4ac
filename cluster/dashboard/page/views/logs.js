// A container's log, which is followed through restarts and lost connections. Lines are appended to the document
// directly, so a drawing costs nothing for them.

import { button, byId, element } from "../../../page-parts/dom.js";
import { messageOf, queryOf, repeat, streamLines } from "../core/client.js";
import { redraw, whileShown } from "../core/drawing.js";
import { clock, parseId } from "../core/format.js";
import { choose, route } from "../core/route.js";
import { menu, warning } from "./widgets.js";

/** @import { Detail, Id } from "../api.d.ts" */
/** @typedef {{ id: Id, container: string, previous: string | undefined }} Source */
/** @typedef {{ time: string, text: string }} Line */

const MAX_LINES = 2000;
const MAX_LINE_LENGTH = 8192;
/** Unlike the other polls, each request for a log reaches the cluster. */
const REOPEN_PAUSE_MS = 3000;
/** A reader who is within this many pixels of the end follows new lines. */
const FOLLOW_MARGIN = 24;
// biome-ignore lint/suspicious/noControlCharactersInRegex: A terminal's colours begin with Escape.
const TERMINAL_CODES = /\u001b\[[0-9;?]*[A-Za-z]/g;

/**
 * @param {string} line
 * @returns {Line} Its time is in UTC with nine decimals, so times compare as text. It is empty if the line has none.
 */
function parseLine(line) {
  const [stamp = "", seconds, fraction = "", zone] =
    /^([\d-]{10}T[\d:]{8})(?:\.(\d+))?(Z|[+-][\d:]{5}) /.exec(line) ?? [];
  const date = new Date(`${seconds}${zone}`);
  const time = Number.isNaN(date.getTime()) ? "" : `${date.toISOString().slice(0, 19)}.${fraction.padEnd(9, "0")}Z`;
  return { time, text: line.slice(stamp.length).replace(TERMINAL_CODES, "") };
}

/** @param {Line[]} lines */
function append(lines) {
  const log = byId("log");
  const isFollowing = log.scrollHeight - log.scrollTop - log.clientHeight < FOLLOW_MARGIN;
  log.append(...lines.map(({ time, text }) => element("div", "", element("time", "muted", time && clock(time)), text)));
  while (log.childNodes.length > MAX_LINES) log.firstChild?.remove();
  if (isFollowing) log.scrollTop = log.scrollHeight;
}

const followedLog = whileShown((/** @type {Source} */ source, signal) => {
  const state = { error: "" };
  /** The time of the last line, and the number of lines that had this time. */
  let last = { time: "", count: 0 };
  /** @type {Line[]} */
  let pending = [];
  const flush = () => {
    if (!signal.aborted && pending.length > 0) append(pending.splice(0));
  };
  const read = async (/** @type {AbortSignal} */ attempt) => {
    // A resumed stream begins with lines that the page has already.
    const known = { ...last };
    for await (const lines of streamLines(
      `logs${queryOf({ ...source, since: known.time })}`,
      { signal: attempt },
      MAX_LINE_LENGTH,
    )) {
      if (state.error) redraw();
      state.error = "";
      for (const line of lines.map(parseLine)) {
        if (line.time < known.time || (line.time === known.time && known.count-- > 0)) continue;
        if (line.time >= last.time) last = { time: line.time, count: line.time === last.time ? last.count + 1 : 1 };
        pending.push(line);
      }
      pending = pending.slice(-MAX_LINES);
      requestAnimationFrame(flush);
    }
  };
  const onError = (/** @type {unknown} */ error) => {
    state.error = messageOf(error);
  };
  repeat(signal, read, onError, REOPEN_PAUSE_MS);
  return state;
});

/** @type {(owner: Id) => { pod?: Detail["pods"][number] }} The reader stays with a pod when the list changes. */
const lastChoice = whileShown(() => ({}));

/**
 * @param {Id} owner
 * @param {Detail} detail
 */
export function logs(owner, { pods }) {
  const choice = lastChoice(owner);
  const pod = pods.find(({ id }) => id === route.choices.pod) ?? choice.pod ?? pods[0];
  if (!pod) return [element("p", "muted", "There are no pods, and so no logs.")];
  choice.pod = pod;
  const { previous } = route.choices;
  const container = pod.containers.find((name) => name === route.choices.container) ?? pod.containers[0] ?? "";
  const source = { id: pod.id, container, previous };
  const { error } = followedLog(source);
  const togglePrevious = () => choose({ previous: previous ? "" : "true" });
  return [
    element(
      "div",
      "filters",
      menu(
        "pod",
        "Pod",
        pods.map(({ id }) => ({ value: id, text: parseId(id).name })),
        pod.id,
      ),
      menu(
        "container",
        "Container",
        pod.containers.map((name) => ({ value: name, text: name })),
        container,
      ),
      button({ class: "button", "aria-pressed": String(Boolean(previous)) }, "Previous run", togglePrevious),
    ),
    error && warning(error),
    element("pre", {
      id: "log",
      role: "log",
      "aria-label": "Log",
      "aria-live": "off",
      tabindex: 0,
      "data-key": JSON.stringify(source),
      "data-keep-children": true,
    }),
  ];
}
