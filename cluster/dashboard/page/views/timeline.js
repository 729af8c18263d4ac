// The view Timeline: changes and failures together, the newest first.

import { differences } from "../../../page-parts/differences.js";
import { button, element } from "../../../page-parts/dom.js";
import { number } from "../../../page-parts/text.js";
import { changeList } from "../core/changes.js";
import { cluster } from "../core/cluster.js";
import { clock, day, withLocalTimes } from "../core/format.js";
import { route } from "../core/route.js";
import { askForMoment } from "./undo.js";
import {
  empty,
  isInNamespace,
  loading,
  menu,
  namespaceMenu,
  paged,
  panelLink,
  searched,
  searchField,
  warning,
} from "./widgets.js";

/** @import { Change, Failure } from "../api.d.ts" */

const FIRST_ENTRIES = 100;
/** The side panel has the other fields. */
const MAX_INLINE_FIELDS = 2;
const TONES = { created: "ready", updated: "starting", deleted: "warning", removed: "warning" };
const KINDS = [
  { value: "", text: "Changes and failures" },
  { value: "changes", text: "Changes" },
  { value: "failures", text: "Failures" },
];

/** @param {Change} change */
function changeRow(change) {
  const fields = change.fields.slice(0, MAX_INLINE_FIELDS);
  const moreFields = change.fields.length - fields.length + change.moreFields;
  const isGuess = cluster.problems?.some(({ guess }) =>
    [change, ...change.parts].some(({ id }) => id === guess?.change),
  );
  return panelLink(
    String(change.id),
    `entry change ${TONES[change.action]}`,
    element("time", "muted", clock(change.time)),
    element(
      "div",
      "what",
      element(
        "div",
        "line",
        element("span", "", change.sentence),
        isGuess && element("span", "tag warning", "guessed cause"),
        element("code", "client muted", change.command ?? change.client),
      ),
      change.action === "updated" && differences({ fields, moreFields }),
    ),
  );
}

/** @param {Failure} failure */
function failureRow({ time, subject, reason, message, count, source, ended }) {
  return element(
    "div",
    {
      class: `entry failure ${ended ? "finished" : "broken"}`,
      "data-key": `${source} ${subject} ${reason}`,
      "data-stop": true,
      tabindex: -1,
    },
    element("time", "muted", clock(time)),
    element(
      "div",
      "what",
      element(
        "div",
        "line",
        element("strong", "", subject),
        element("span", "tag", reason),
        count > 1 && element("span", "muted", `${number(count)} times`),
        ended && element("span", "muted", `ended at ${clock(ended)}`),
      ),
      element("p", "message muted", message),
    ),
  );
}

/** @type {(entry: Change | Failure) => unknown[]} */
function wordsOf(entry) {
  if (!("id" in entry)) return [entry.subject, entry.reason, entry.message];
  const fields = entry.fields.map((field) => JSON.stringify(Object.values(field)));
  return [entry.sentence, entry.user, entry.command, entry.client, fields, entry.parts.map(wordsOf)];
}

/** @param {(Change | Failure)[]} entries */
function days(entries) {
  return [...Map.groupBy(entries, ({ time }) => day(time))].map(([title, ofDay]) => {
    const rows = ofDay.map((entry) => ("id" in entry ? changeRow(entry) : failureRow(entry)));
    return element(
      "section",
      { "data-key": title },
      element("h2", "caption", title),
      element("div", "entries card", rows),
    );
  });
}

export function timelineView() {
  const { namespace = "", only, search } = route.choices;
  const list = changeList(namespace);
  const { changes, error } = list;
  const failures = only === "changes" ? [] : (cluster.failures ?? []).filter(isInNamespace);
  const commands = only === "failures" ? [] : (changes?.items ?? []);
  // Events have whole seconds. Within one second the sort is stable, which puts a failure above the change that caused it.
  const second = (/** @type {Change | Failure} */ entry) => Math.floor(Date.parse(entry.time) / 1000);
  const entries = searched([...failures, ...commands], wordsOf).sort((a, b) => second(b) - second(a));
  const { shown, more } = paged("timeline", entries, FIRST_ENTRIES);
  const hasOlder = Boolean(changes?.before) && only !== "failures";
  const nothing =
    namespace || only || search
      ? empty("Nothing matches")
      : empty("Nothing to show yet", "Changes and failures appear here as they happen.");
  const goBack = button({ id: "go-back", class: "total button", disabled: !changes }, "Go back to a moment…", () =>
    askForMoment(namespace),
  );
  return [
    element("div", "filters", searchField(), namespaceMenu(changes?.items), menu("only", "Entries", KINDS), goBack),
    error && warning(`Changes cannot be listed: ${error}`),
    changes?.recording === false &&
      warning("This cluster does not record changes. To see and undo them, run: coracle cluster set -- --history"),
    ...days(shown),
    shown.length === 0 && (changes || error ? nothing : loading()),
    more || (hasOlder && button("more link", "Load older changes", () => list.fetchOlder())),
    changes?.reach && element("small", "", `The history has ${withLocalTimes(changes.reach)}.`),
  ];
}
