// The script of the report's page. Text from the cluster enters the document only as text nodes.

import { differences } from "../../../../page-parts/differences.js";
import { button, byId, element, factList } from "../../../../page-parts/dom.js";
import { number, searchFor, shortUser } from "../../../../page-parts/text.js";
import { prefersDark, toggleTheme } from "../../../../page-parts/theme.js";

/** @import { Action, Change, Data, Entry, Target } from "./report.d.ts" */
/** @typedef {keyof typeof TAGS} Tag */
/** @typedef {{ entry: Entry, id: string, tags: Tag[], tone: Tag, objects: string[], words: string }} Item */

/** Kinds of entries with their labels. The first that applies gives an entry its colour. */
const TAGS = {
  fault: "Faults",
  denied: "Denied",
  failed: "Failed",
  unchanged: "No change",
  loop: "Loops",
  deletion: "Deletions",
  change: "Changes",
  read: "Reads",
};
const TAG_NAMES = /** @type {Tag[]} */ (Object.keys(TAGS));
const ROW_HEIGHT = 28;
const LANE_HEIGHT = 20;
const AXIS_HEIGHT = 18;
/** Users with a lane of their own; the rest share one. */
const MAX_LANES = 6;
/** A shorter drag in the chart is a click. */
const MIN_DRAG = 4;
/** Rows of a table; the JSON has all. */
const MAX_TABLE_ROWS = 1000;

/** @param {number} seconds */
const duration = (seconds) => (seconds < 1 ? `${(seconds * 1000).toFixed(1)} ms` : `${seconds.toFixed(1)} s`);

/** @param {Target} target */
function targetText({ group, resource, kind: known, namespace, name }) {
  const kind = known ?? resource.replace(/^[^/]+/, (plural) => (group ? `${plural}.${group}` : plural));
  if (name) return namespace ? `${kind} ${namespace}/${name}` : `${kind} ${name}`;
  return namespace ? `${kind} in ${namespace}` : kind;
}

/** @param {Target} target */
const objectText = (target) => targetText({ ...target, resource: target.resource.split("/")[0] ?? "" });

/** @type {Data} */
const { report, role, dropped, isHistory, cluster, reach } = JSON.parse(byId("data").textContent ?? "");
const builtIn = new Set(report.users.filter((user) => user.kind === "builtIn").map((user) => user.name));
const beginning = Date.parse(report.since);

/** @param {number} seconds Since the report's beginning. */
function timeText(seconds) {
  if (!isHistory) return seconds.toFixed(3);
  const form = /** @type {const} */ ({ dateStyle: "short", timeStyle: "medium" });
  return new Date(beginning + seconds * 1000).toLocaleString(undefined, form);
}

const looping = new Set(report.loops.map((loop) => `${loop.user} ${objectText(loop)}`));

/**
 * @param {Entry} entry
 * @param {number} index
 * @returns {Item}
 */
function toItem(entry, index) {
  const changes = entry.changes ?? [];
  const objects = [entry, ...changes].filter((target) => target.name).map(objectText);
  const writes = changes.length > 0 || entry.outcome === "unchanged";
  const isRefused = (entry.code ?? 0) >= 400 && ["create", "update", "patch", "delete"].includes(entry.verb);
  /** @type {Record<Tag, boolean>} */
  const is = {
    fault: entry.faults !== undefined,
    denied: entry.outcome === "denied",
    failed: entry.outcome === "failed",
    unchanged: entry.outcome === "unchanged",
    loop: (writes || isRefused) && objects.some((object) => looping.has(`${entry.user} ${object}`)),
    deletion: isHistory === true && changes.some((change) => change.type === "deleted"),
    change: changes.length > 0,
    read: entry.outcome === "ok" && !writes,
  };
  const tags = TAG_NAMES.filter((tag) => is[tag]);
  const fields = changes.flatMap((change) => change.fields).flatMap((field) => [field.path, field.from, field.to]);
  const words = [entry.user, entry.verb, targetText(entry), entry.code, entry.message, entry.faults, objects, fields];
  words.push(changes.flatMap((change) => change.fields).flatMap((field) => field.hunks ?? []));
  words.push((entry.facts ?? []).map(([, text]) => text));
  const text = words.flat().map((word) => (typeof word === "object" ? JSON.stringify(word) : word));
  return { entry, id: `entry-${index}`, tags, tone: tags[0] ?? "read", objects, words: text.join(" ").toLowerCase() };
}

const items = report.timeline.map(toItem).sort((a, b) => a.entry.at - b.entry.at);
const search = /** @type {HTMLInputElement} */ (byId("search"));
const userChoice = /** @type {HTMLSelectElement} */ (byId("user"));
const canvas = /** @type {HTMLCanvasElement} */ (byId("chart"));
const list = byId("list");

const state = {
  /** @type {Set<Tag>} */
  tags: new Set(),
  /** @type {{ label: string, matches: (item: Item) => boolean } | undefined} */
  scope: undefined,
  /** @type {[number, number] | undefined} */
  range: undefined,
  /** @type {Item[]} */
  shown: [],
  /** @type {Item | undefined} */
  selected: undefined,
  /** @type {[number, number] | undefined} */
  drag: undefined,
};

// Filters

/** @param {Item} item A 404 is none, since controllers look before they create. */
const isProblem = ({ tone, entry }) => tone !== "read" && tone !== "change" && entry.code !== 404;

/** @param {string} user */
function isChosen(user) {
  const choice = userChoice.value;
  return choice === "all" || choice === `user:${user}` || (choice === "outside" && !builtIn.has(user));
}

function applyFilters() {
  const matchesSearch = searchFor(search.value);
  const [from, to] = state.range ?? [0, Infinity];
  const matching = items.filter(
    (item) =>
      item.entry.at >= from &&
      item.entry.at <= to &&
      isChosen(item.entry.user) &&
      (state.scope?.matches(item) ?? true) &&
      matchesSearch(item.words),
  );
  state.shown = matching.filter((item) => state.tags.size === 0 || item.tags.some((tag) => state.tags.has(tag)));
  for (const [tag, toggle] of tagButtons) {
    const count = matching.filter((item) => item.tags.includes(tag)).length;
    toggle.textContent = `${TAGS[tag]} ${number(count)}`;
    toggle.ariaPressed = String(state.tags.has(tag));
    toggle.disabled = count === 0 && !state.tags.has(tag);
  }
  byId("scopes").replaceChildren(
    ...(state.scope ? [scopeButton(state.scope.label, "scope")] : []),
    ...(state.range ? [scopeButton(`${timeText(from)} – ${timeText(to)}${isHistory ? "" : " s"}`, "range")] : []),
  );
  byId("shown").textContent = `${number(state.shown.length)} of ${number(items.length)}`;
  byId("rows").style.height = `${state.shown.length * ROW_HEIGHT}px`;
  select(state.selected && state.shown.includes(state.selected) ? state.selected : state.shown.at(isHistory ? -1 : 0));
}

/**
 * @param {string} label
 * @param {"scope" | "range"} filter
 */
function scopeButton(label, filter) {
  const made = button("button", `✕ ${label}`, () => {
    state[filter] = undefined;
    applyFilters();
  });
  made.ariaPressed = "true";
  return made;
}

/** @param {typeof state.scope} scope The one filter that is to be set. */
function showOnly(scope) {
  search.value = "";
  userChoice.value = "all";
  state.tags.clear();
  state.range = undefined;
  state.scope = scope;
  showView("timeline");
  applyFilters();
  list.focus();
}

/** @param {string | undefined} object */
function showObject(object) {
  if (object) showOnly({ label: object, matches: (item) => item.objects.includes(object) });
}

/**
 * @param {Action} action Its absent namespace or name matches any.
 * @param {Tag} [tag]
 */
function showAction(action, tag) {
  const keys = /** @type {const} */ (["user", "verb", "resource", "namespace", "name"]);
  /** @param {Item} item */
  const matches = ({ entry, tags }) =>
    entry.group === action.group &&
    keys.every((key) => !action[key] || action[key] === entry[key]) &&
    (!tag || tags.includes(tag));
  showOnly({ label: `${shortUser(action.user)}: ${action.verb} ${targetText(action)}`, matches });
}

const tagButtons = new Map(
  TAG_NAMES.filter((tag) => (tag === "deletion") === Boolean(isHistory)).map((tag) => {
    const toggle = button(`button dot ${tag}`, "", () => {
      if (!state.tags.delete(tag)) state.tags.add(tag);
      applyFilters();
    });
    return [tag, toggle];
  }),
);

// The list, of which only the visible rows are in the document

/** @param {Item | undefined} item */
function select(item) {
  state.selected = item;
  const top = item ? state.shown.indexOf(item) * ROW_HEIGHT : 0;
  if (Math.abs(top - list.scrollTop) > 2 * list.clientHeight) list.scrollTop = top - list.clientHeight / 2;
  list.scrollTop = Math.min(top, Math.max(list.scrollTop, top + ROW_HEIGHT - list.clientHeight));
  list.setAttribute("aria-activedescendant", item?.id ?? "");
  byId("details").replaceChildren(...(item ? details(item) : []));
  drawRows();
  drawChart();
}

function drawRows() {
  const first = Math.max(0, Math.floor(list.scrollTop / ROW_HEIGHT) - 10);
  const visible = state.shown.slice(first, first + Math.ceil(list.clientHeight / ROW_HEIGHT) + 20);
  const nothing = element(
    "p",
    "nothing muted",
    items.length ? "No entry matches. Esc clears the filters." : "Nothing was recorded.",
  );
  byId("rows").replaceChildren(...(visible.length ? visible.map((item, at) => row(item, first + at)) : [nothing]));
}

/**
 * @param {Item} item
 * @param {number} index
 */
function row(item, index) {
  const { entry } = item;
  const made = element(
    "div",
    `row ${item.tone}`,
    element("span", "number muted", timeText(entry.at)),
    element("span", builtIn.has(entry.user) ? "muted" : "", shortUser(entry.user)),
    element("span", "", entry.verb),
    element("span", "", targetText(entry)),
    element("span", "number muted", String(entry.code ?? "")),
    element("span", "muted", ...tagLabels(item), entry.gist ?? gist(entry)),
  );
  Object.assign(made, { id: item.id, role: "option", ariaSelected: item === state.selected });
  Object.assign(made, { ariaPosInSet: index + 1, ariaSetSize: state.shown.length });
  Object.assign(made.style, { top: `${index * ROW_HEIGHT}px`, height: `${ROW_HEIGHT}px` });
  made.addEventListener("click", () => select(item));
  return made;
}

/** @param {Item} item */
function tagLabels({ tags }) {
  const named = tags.filter((tag) => tag !== "read" && tag !== "change" && tag !== "deletion");
  return named.map((tag) => element("span", `tag ${tag}`, tag === "unchanged" ? "no change" : tag));
}

/** @param {Entry} entry */
function gist({ faults, message, changes = [] }) {
  const [change] = changes;
  if (faults || message || !change) return faults?.join("; ") ?? message ?? "";
  if (changes.length > 1) return `${changes.length} changes`;
  return change.type === "updated" ? change.fields.map((field) => field.path).join(", ") : change.type;
}

/** @param {Item} item */
function details(item) {
  const { entry } = item;
  const facts = {
    User: entry.user,
    Time: `${entry.at.toFixed(3)} s, at ${new Date(beginning + entry.at * 1000).toLocaleTimeString()}`,
    ...(entry.outcome === "fault" ? {} : { Answer: `${entry.code ?? "none"} after ${duration(entry.seconds)}` }),
    ...(entry.faults ? { Fault: entry.faults.join("; ") } : {}),
  };
  const listed = entry.facts
    ? [["User", entry.user], ["Time", timeText(entry.at)], ...entry.facts]
    : Object.entries(facts);
  return [
    element("h2", "", `${entry.verb} ${targetText(entry)}`),
    ...tagLabels(item),
    factList(listed),
    ...(item.objects.length ? [button("button", "History of this object", () => showObject(item.objects[0]))] : []),
    ...(entry.message ? [element("pre", "", entry.message)] : []),
    ...(entry.changes ?? []).flatMap(changeDetails),
  ];
}

/** @param {Change} change */
function changeDetails(change) {
  const version = element("span", "muted", ` version\u00a0${change.resourceVersion}`);
  const isEmpty = change.type === "updated" && change.fields.length === 0 && !isHistory;
  return [
    element("h3", "", `${change.type} ${targetText(change)}`, version),
    ...differences(change),
    ...(isEmpty ? [element("p", "muted", "Only the owners of fields (managedFields) changed.")] : []),
  ];
}

// The chart

const ownLanes = report.users.map((user) => user.name).filter((user) => !builtIn.has(user));
const lanes = [
  ...ownLanes.slice(0, MAX_LANES).map(shortUser),
  ...(ownLanes.length > MAX_LANES ? ["other users"] : []),
  ...(builtIn.size ? ["built-in"] : []),
];
const laneNumbers = new Map(ownLanes.map((user, index) => [user, Math.min(index, MAX_LANES)]));

/** @param {Item} item */
const laneOf = (item) => laneNumbers.get(item.entry.user) ?? lanes.length - 1;

/** The conversion between seconds and the chart's pixels. */
function scale() {
  const left = Math.min(150, canvas.clientWidth / 4);
  const width = canvas.clientWidth - left - 8;
  const [from, to] = state.range ?? [items[0]?.entry.at ?? 0, items.at(-1)?.entry.at ?? 0];
  const span = Math.max(to - from, 0.001);
  return {
    left,
    width,
    from,
    span,
    x: (/** @type {number} */ seconds) => left + ((seconds - from) / span) * width,
    seconds: (/** @type {number} */ x) => from + Math.min(1, Math.max(0, (x - left) / width)) * span,
  };
}

/** @param {string} name A colour of the style sheet, which only an element resolves for the present theme. */
function colour(name) {
  canvas.style.color = `var(--${name})`;
  return getComputedStyle(canvas).color;
}

function drawChart() {
  const pen = canvas.getContext("2d");
  if (!pen || canvas.clientWidth === 0) return;
  const height = lanes.length * LANE_HEIGHT;
  canvas.style.height = `${height + AXIS_HEIGHT}px`;
  canvas.width = canvas.clientWidth * devicePixelRatio;
  canvas.height = (height + AXIS_HEIGHT) * devicePixelRatio;
  pen.scale(devicePixelRatio, devicePixelRatio);
  drawGrid(pen, height);
  const { x, left } = scale();
  pen.fillStyle = colour("denied");
  pen.globalAlpha = 0.25;
  for (const { at, seconds } of report.run?.downtimes ?? report.downtimes ?? []) {
    const [from, to] = [Math.max(left, x(at)), x(at + seconds) + 3];
    if (to > from) pen.fillRect(from, 0, to - from, height);
  }
  pen.globalAlpha = 1;
  // The rare kinds come last, so that they lie on top.
  for (const tag of TAG_NAMES.toReversed()) {
    pen.fillStyle = colour(tag);
    const inset = tag === "read" ? 7 : 3;
    /** @type {number[]} The last mark of each lane, since thousands of entries share few pixels. */
    const drawn = [];
    for (const item of state.shown.filter(({ tone }) => tone === tag)) {
      const [lane, at] = [laneOf(item), Math.round(x(item.entry.at))];
      if (drawn[lane] === at) continue;
      drawn[lane] = at;
      pen.fillRect(at - 1, lane * LANE_HEIGHT + inset, isProblem(item) ? 3 : 2, LANE_HEIGHT - 2 * inset);
    }
  }
  pen.fillStyle = pen.strokeStyle = colour("accent");
  if (state.selected) {
    pen.lineWidth = 1.5;
    pen.strokeRect(x(state.selected.entry.at) - 3.5, laneOf(state.selected) * LANE_HEIGHT + 1, 8, LANE_HEIGHT - 2);
  }
  pen.globalAlpha = 0.2;
  if (state.drag) pen.fillRect(state.drag[0], 0, state.drag[1] - state.drag[0], height);
}

/**
 * @param {CanvasRenderingContext2D} pen
 * @param {number} height
 */
function drawGrid(pen, height) {
  const { left, width, from, span, x } = scale();
  const [panel, line, muted] = [colour("panel"), colour("line"), colour("muted")];
  pen.font = "11px system-ui, sans-serif";
  pen.textBaseline = "middle";
  for (const [index, lane] of lanes.entries()) {
    pen.fillStyle = panel;
    pen.fillRect(left - 4, index * LANE_HEIGHT + 1, width + 12, LANE_HEIGHT - 2);
    pen.fillStyle = muted;
    pen.fillText(lane.length > 24 ? `…${lane.slice(-23)}` : lane, 0, (index + 0.5) * LANE_HEIGHT, left - 10);
  }
  const labelWidth = isHistory ? 140 : 40;
  const least = Math.max((span * (labelWidth + 50)) / width, isHistory ? 1 : 0);
  const power = 10 ** Math.floor(Math.log10(least));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10);
  for (let tick = Math.ceil(from / step); tick * step <= from + span; tick++) {
    const at = Math.round(x(tick * step));
    pen.fillStyle = line;
    pen.fillRect(at, 0, 1, height + AXIS_HEIGHT - 4);
    pen.fillStyle = muted;
    const label = isHistory ? timeText(tick * step) : `${Number((tick * step).toFixed(6))} s`;
    if (at < left + width - labelWidth) pen.fillText(label, at + 4, height + AXIS_HEIGHT / 2);
  }
}

/** @param {PointerEvent} event */
function endDrag(event) {
  if (!state.drag) return;
  const { seconds, x } = scale();
  const [start, end] = [Math.min(...state.drag), Math.max(...state.drag)];
  state.drag = undefined;
  if (end - start >= MIN_DRAG) {
    state.range = [seconds(start), seconds(end)];
    applyFilters();
  } else {
    const lane = Math.floor(event.offsetY / LANE_HEIGHT);
    // A problem wins against the reads that share its pixel.
    const distance = (/** @type {Item} */ item) => Math.abs(x(item.entry.at) - end) - (isProblem(item) ? 2 : 0);
    const near = state.shown.filter((item) => laneOf(item) === lane).sort((a, b) => distance(a) - distance(b));
    select(near[0] ?? state.selected);
  }
  list.focus();
}

// The tables

/**
 * @param {string} title
 * @param {string} explanation
 * @param {string[]} header
 * @param {(Node | string | number)[][]} rows
 */
function table(title, explanation, header, rows) {
  const heading = element("h2", "", title);
  const [first] = rows;
  if (!first) return [heading, element("p", "muted", "None.")];
  const align = (/** @type {number} */ column) => (typeof first[column] === "number" ? "number" : "");
  const head = element("tr", "", ...header.map((name, column) => element("th", align(column), name)));
  const body = rows.slice(0, MAX_TABLE_ROWS).map((cells) => {
    const shown = cells.map((cell) => (typeof cell === "number" ? (cell ? number(cell) : "") : cell));
    return element("tr", "", ...shown.map((cell, column) => element("td", align(column), cell)));
  });
  const more = rows.length > body.length ? ` The JSON form has ${number(rows.length - body.length)} more rows.` : "";
  return [heading, element("p", "muted", explanation + more), element("table", "", head, ...body)];
}

/**
 * @param {Action} action
 * @param {Tag} [tag]
 */
const actionLink = (action, tag) => button("link", targetText(action), () => showAction(action, tag));

function drawTables() {
  byId("findings").append(
    ...table(
      "Denied requests",
      "The user lacks these rights. The roles in the view Role include them.",
      ["User", "Verb", "Resource", "Requests"],
      report.denials.map((denial) => [denial.user, denial.verb, actionLink(denial, "denied"), denial.count]),
    ),
    ...table(
      "Refused requests",
      "The server refused these for their content. The number is the highest for one object.",
      ["User", "Verb", "Resource", "Requests", "Answer"],
      report.refusals.map((row) => [row.user, row.verb, actionLink(row, "failed"), row.count, row.message]),
    ),
    ...table(
      "Objects written in a loop",
      "One user wrote these again and again. A field that differs each time, such as a timestamp, starts the next round.",
      ["User", "Object", "Writes", "Within", "Fields", "Also changed by", "Refused"],
      report.loops.map((loop) => [
        loop.user,
        button("link", targetText(loop), () => showObject(objectText(loop))),
        loop.writes,
        duration(loop.seconds),
        loop.fields.join(", "),
        loop.others.map(shortUser).join(", "),
        loop.refused ? `${loop.refused} times, last with ${loop.refusal}` : "",
      ]),
    ),
    ...table(
      "Writes that changed nothing",
      "A comparison before the write would have saved these requests.",
      ["User", "Verb", "Object", "Writes"],
      report.unchangedWrites.map((write) => [write.user, write.verb, actionLink(write, "unchanged"), write.count]),
    ),
  );
  for (const user of report.users) {
    const counts = report.requests.filter((count) => count.user === user.name);
    const rows = counts.map((count) => {
      const { verb, failed, denied, unchanged, faults } = count;
      const target = builtIn.has(user.name) ? targetText(count) : actionLink(count);
      return [target, verb, count.count, failed, denied, unchanged, faults];
    });
    const kind = { client: "a client", administrator: "an administrator", builtIn: "a built-in component" }[user.kind];
    const header = ["Resource", "Verb", "Requests", "Failed", "Denied", "No change", "Faults"];
    byId("requests").append(...table(user.name, `Requests of ${kind}: ${number(user.requests)}.`, header, rows));
  }
}

/**
 * @param {string} title
 * @param {string} text
 */
function drawEvidence(title, text) {
  if (text === "") return null;
  const part = element("section", "");
  const lines = element("pre", "", text);
  lines.tabIndex = 0;
  part.append(element("strong", "", title), lines);
  byId("evidence").hidden = false;
  byId("evidence").append(part);
  return lines;
}

/** @param {NonNullable<typeof report.run>} run */
function drawRun({ hasPassed, verdict, command, downtimes, controllerLog, output = "", differences = [] }) {
  byId("run").hidden = false;
  byId("verdict").textContent = verdict;
  byId("verdict").classList.toggle("passed", hasPassed);
  byId("command").textContent = command;
  drawEvidence("The end of the test's output", output)?.scrollTo(0, 1e6);
  drawEvidence("Differences from the runs without faults", differences.join("\n"));
  byId("controller-tab").hidden = downtimes.length === 0 && controllerLog === "";
  const rows = downtimes.map(({ at, seconds, exitCode }) => [
    `${at.toFixed(3)} s`,
    duration(seconds),
    exitCode === null ? "A fault killed it." : `It ended with code ${exitCode}.`,
  ]);
  byId("controller").append(
    ...table("Downtime", "The chart shows these times in red.", ["From", "Restarted after", "Cause"], rows),
    element("h2", "", "The end of its output"),
    element("pre", "", controllerLog),
  );
}

// Views and keys

const tabs = [...byId("tabs").querySelectorAll("button")];

/** @param {string | undefined} view */
function showView(view) {
  for (const tab of tabs) {
    const name = tab.getAttribute("data-view") ?? "";
    tab.ariaCurrent = String(name === view);
    byId(name).hidden = name !== view;
  }
}

const position = () => (state.selected ? state.shown.indexOf(state.selected) : 0);
const pageRows = () => Math.floor(list.clientHeight / ROW_HEIGHT);

/** @param {number} rows */
const move = (rows) => select(state.shown[Math.max(0, Math.min(state.shown.length - 1, position() + rows))]);

/** @type {Record<string, () => void>} */
const TIMELINE_KEYS = {
  ArrowDown: () => move(1),
  ArrowUp: () => move(-1),
  j: () => move(1),
  k: () => move(-1),
  PageDown: () => move(pageRows()),
  PageUp: () => move(-pageRows()),
  End: () => move(Infinity),
  Home: () => move(-Infinity),
  n: () => select(state.shown.slice(position() + 1).find(isProblem) ?? state.selected),
  p: () => select(state.shown.slice(0, position()).findLast(isProblem) ?? state.selected),
  o: () => showObject(state.selected?.objects[0]),
  "/": () => search.focus(),
  Escape: () => showOnly(undefined),
};

/** @type {Record<string, () => void>} */
const SEARCH_KEYS = { Enter: () => list.focus(), ArrowDown: () => list.focus(), Escape: () => showOnly(undefined) };

/** @param {KeyboardEvent} event */
function actionOf({ key, target, ctrlKey, metaKey, altKey }) {
  if (ctrlKey || metaKey || altKey || target === userChoice) return undefined;
  if (target === search) return SEARCH_KEYS[key];
  const tab = tabs[Number(key) - 1];
  if (tab && !tab.hidden) return () => tab.click();
  return byId("timeline").hidden ? undefined : TIMELINE_KEYS[key];
}

function listen() {
  document.addEventListener("keydown", (event) => {
    const act = actionOf(event);
    if (!act) return;
    event.preventDefault();
    act();
  });
  for (const tab of tabs) tab.addEventListener("click", () => showView(tab.getAttribute("data-view") ?? ""));
  search.addEventListener("input", applyFilters);
  userChoice.addEventListener("change", applyFilters);
  list.addEventListener("scroll", drawRows);
  new ResizeObserver(() => requestAnimationFrame(() => select(state.selected))).observe(list);
  canvas.addEventListener("pointerdown", (event) => {
    canvas.setPointerCapture(event.pointerId);
    state.drag = [event.offsetX, event.offsetX];
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!state.drag) return;
    state.drag[1] = event.offsetX;
    drawChart();
  });
  canvas.addEventListener("pointerup", endDrag);
  canvas.addEventListener("pointercancel", () => {
    state.drag = undefined;
    drawChart();
  });
  prefersDark.addEventListener("change", drawChart);
  byId("theme").addEventListener("click", () => {
    toggleTheme();
    drawChart();
  });
}

function showAsHistory() {
  document.title = `Coracle history of ${cluster}`;
  document.body.classList.add("history");
  byId("title").textContent = `History of ${cluster}`;
  const kept = reach ? ` The history has ${reach}.` : "";
  byId("summary").textContent = `${number(items.length)} entries from ${timeText(0)}.${kept}`;
  for (const tab of tabs.slice(1)) tab.hidden = true;
}

function start() {
  const requests = report.users.reduce((sum, user) => sum + user.requests, 0);
  const since = new Date(report.since).toLocaleString();
  byId("summary").textContent = `${number(requests)} requests in ${duration(report.seconds)} from ${since}`;
  const findings = report.denials.length + report.refusals.length + report.loops.length + report.unchangedWrites.length;
  byId("finding-count").textContent = findings ? number(findings) : "";
  byId("dropped").textContent = dropped.join(" ");
  byId("dropped").hidden = dropped.length === 0;
  byId("role-text").textContent = role;
  byId("tags").append(...tagButtons.values());
  const users = new Set(items.map((item) => item.entry.user));
  userChoice.append(new Option("All users", "all"), new Option("Without built-in", "outside"));
  for (const { name } of report.users) if (users.has(name)) userChoice.append(new Option(name, `user:${name}`));
  drawTables();
  if (report.run) drawRun(report.run);
  if (isHistory) showAsHistory();
  listen();
  if (!isHistory) state.selected = items.find((item) => isProblem(item) && !builtIn.has(item.entry.user));
  showOnly(undefined);
}

start();
