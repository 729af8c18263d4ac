// The installed packages under jest, as CommonJS. jest has a module resolver and a process.env of its own.
const { expect, test } = require("@jest/globals");
const { start } = require("coracle-kube");

test("the program is that of the platform's package, unless CORACLE names another", async () => {
  process.env.PATH = "/nowhere";
  const cluster = await start({ level: "api" });
  expect(await cluster.command(["rules", "show"])).toContain("faults");
  await cluster.stop();
  process.env.CORACLE = "/no/coracle";
  await expect(start()).rejects.toThrow("cannot run /no/coracle");
}, 60_000);
