"""`coracle up` in the guest. Its clients run on the host, since each of their starts would take seconds there."""

from pathlib import Path

from guest import API_PORT, STEP_TIMEOUT, Account, Guest

from lab import run, until


class Cluster:
    def __init__(self, guest: Guest, account: Account, binary: Path) -> None:
        self.guest, self.account = guest, account
        self.kubeconfig = guest.lab.work / "kubeconfig"
        self._data = f"/scratch/home/{account.name}/data"
        self._program = f"{guest.login(account)} env CORACLE_GRACE_PERIOD=0 CORACLE_DATA_DIR={self._data} {binary}"

    def coracle(self, arguments: str) -> str:
        return self.guest.run(f"cd /; {self._program} {arguments}")

    def start(self) -> None:
        self.coracle(f"up -d --runtime=containers --bind-address=0.0.0.0 --secure-port={API_PORT}")
        self.kubeconfig.write_text(self.guest.run(f"cat {self._data}/admin.kubeconfig"))
        until("a service account", lambda: self.kubectl("get serviceaccount default"), timeout=STEP_TIMEOUT)

    def kill(self) -> None:
        """Ends the node's process as a crash would. Its pods go on."""
        self.guest.run(f"read -r pid <{self._data}/lock; kill -KILL $pid")

    def save_log(self, path: Path) -> None:
        path.write_text(self.guest.run(f"cat {self._data}/coracle.log || true"))

    def kubectl(self, line: str, *more: str | Path) -> str:
        """The output of kubectl. The first argument is split at spaces."""
        flags = (f"--kubeconfig={self.kubeconfig}", f"--cache-dir={self.guest.lab.work}/cache")
        return run("kubectl", *flags, *line.split(), *more, timeout=STEP_TIMEOUT)
