// The installed packages under vitest, in TypeScript.
import { existsSync } from "node:fs";
import { type Cluster, start } from "coracle-kube";
import { test as base, expect } from "vitest";

const test = base.extend<{ cluster: Cluster }>({
  // biome-ignore lint/correctness/noEmptyPattern: vitest reads a fixture's dependencies from this pattern.
  cluster: async ({}, use) => {
    await using cluster = await start({ level: "api" });
    await use(cluster);
  },
});

test("a fixture has a cluster, and `await using` ends another", { timeout: 60_000 }, async ({ cluster }) => {
  let kubeconfig: string;
  {
    await using other = await start({ level: "api" });
    kubeconfig = other.kubeconfig;
    expect(other.server).not.toBe(cluster.server);
    expect(existsSync(kubeconfig)).toBe(true);
  }
  expect(existsSync(kubeconfig)).toBe(false);
  expect(await cluster.command(["rules", "show"])).toContain("faults");
});
