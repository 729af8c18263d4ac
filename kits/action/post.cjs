// Deletes the cluster that the script `cluster` has noted in the action's state.
const { spawnSync } = require("node:child_process");

const { STATE_kind: kind, STATE_cluster: name, INPUT_IGNORE_FAILED_CLEAN: ignore } = process.env;
if (name) {
  const { status } = spawnSync(kind, ["delete", "cluster", `--name=${name}`], { stdio: "inherit" });
  process.exitCode = ignore === "true" ? 0 : (status ?? 1);
}
