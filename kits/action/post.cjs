// Removes the cluster and the AppArmor profile that the scripts have noted in the action's state.
const { spawnSync } = require("node:child_process");

const { STATE_kind: kind, STATE_cluster: name, STATE_profile: profile, INPUT_IGNORE_FAILED_CLEAN: ignore } = process.env;
const results = [];
if (name) {
  results.push(spawnSync(kind, ["delete", "cluster", `--name=${name}`], { stdio: "inherit" }));
}
// The profile goes last, because deleting a rootless cluster needs a user namespace too.
if (profile) {
  const unload = ["--non-interactive", "apparmor_parser", "--remove", "--skip-cache"];
  results.push(spawnSync("sudo", unload, { input: `${profile}\n`, stdio: ["pipe", "inherit", "inherit"] }));
}
process.exitCode = ignore === "true" || results.every(({ status }) => status === 0) ? 0 : 1;
