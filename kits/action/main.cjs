// Only an action in JavaScript can have a step at the end of the job. The scripts do the work.
const { spawnSync } = require("node:child_process");

process.exitCode = spawnSync(`${__dirname}/install`, { stdio: "inherit" }).status ?? 1;
