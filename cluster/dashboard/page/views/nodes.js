// The view Nodes: their state, use and disks.

import { element } from "../../../page-parts/dom.js";
import { counted, number } from "../../../page-parts/text.js";
import { cluster } from "../core/cluster.js";
import { bytes, cores, parseId } from "../core/format.js";
import { byHealthAndName } from "../core/health.js";
import { problemList } from "./problems.js";
import { empty, loading, meter, paged, panelLink, searched, searchField } from "./widgets.js";

/** @import { Node } from "../api.d.ts" */

const FIRST_NODES = 30;

/** @param {Node} node */
function nodeCard({ id, health, states, roles, addresses, version, cpu, memory, pods, disks }) {
  const troubleTone = health === "broken" ? "broken" : "warning";
  return panelLink(
    id,
    "node card",
    element(
      "div",
      "line",
      element("h2", `dot ${health}`, parseId(id).name),
      states.map((state) => element("span", `tag ${state === "Ready" ? "ready" : troubleTone}`, state)),
      element("span", "total muted", [...roles, ...addresses, version].filter(Boolean).join(" · ")),
    ),
    element(
      "div",
      "meters",
      meter("CPU", cpu, cores),
      meter("Memory", memory, bytes),
      meter("Pods", { used: pods.used, capacity: pods.capacity }, number),
      disks.map((disk) => meter(disk.name, disk, bytes)),
    ),
  );
}

export function nodesView() {
  const { nodes, problems = [] } = cluster;
  if (!nodes) return [loading()];
  if ("message" in nodes) return [empty("The nodes cannot be shown", nodes.message)];
  if (nodes.length === 0) return [empty("This cluster has no nodes", "Pods stay pending until a node joins.")];
  const matching = searched(nodes, ({ id, states, roles, addresses }) => [id, states, roles, addresses]);
  const { shown, more } = paged(
    "nodes",
    byHealthAndName(matching, ({ id }) => id),
    FIRST_NODES,
  );
  const ready = nodes.filter(({ states }) => states.includes("Ready")).length;
  return [
    problemList(
      "problems of nodes",
      problems.filter(({ object }) => object?.kind === "Node"),
    ),
    element(
      "div",
      "filters",
      searchField(),
      element("span", "total muted", `${number(ready)} of ${counted(nodes.length, "node")} ready`),
    ),
    ...shown.map(nodeCard),
    shown.length === 0 && empty("No node matches"),
    more,
  ];
}
