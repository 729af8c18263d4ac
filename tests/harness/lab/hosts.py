"""The lab, and its hosts on one bridge whose default route leads nowhere."""

import os
import signal
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Self

from .commands import Process, Word, run
from .namespace import Namespace, private_mounts, words

NETWORK = "198.51.100"
# Seconds between SIGTERM and SIGKILL when the lab ends.
STOP_TIMEOUT = 10
ENDINGS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


class Lab(ExitStack):
    """Moves this thread to the switch, with mounts of its own. All that is made there ends with the `with` block."""

    def __init__(self, logs: Path | None = None) -> None:
        """Without a directory of their own, logs are in `work`, which is temporary."""
        super().__init__()
        self._logs = logs
        # The latest process of each name.
        self.processes: dict[str, Process] = {}

    def __enter__(self) -> Self:
        try:
            self._set_up()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for ending in ENDINGS:  # A second Ctrl-C must not cut the cleaning short.
            signal.signal(ending, signal.SIG_IGN)
        super().__exit__(None, None, None)

    def _set_up(self) -> None:
        for ending in ENDINGS:
            self.callback(signal.signal, ending, former := signal.getsignal(ending))
            if former != signal.SIG_IGN:  # As under nohup.
                signal.signal(ending, signal.default_int_handler)
        # It is removed outside the mount namespace, so the removal enters no mount.
        self.work = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="coracle-lab-")))
        self.logs = (self._logs or self.work).resolve()
        self.logs.mkdir(parents=True, exist_ok=True)
        self.switch = Namespace()
        self.enter_context(self.switch.entered())
        self.enter_context(private_mounts())
        self._replace_run()
        run("mount", "-t", "tmpfs", "-o", "mode=755", "log", "/var/log")  # Nodes write the logs of pods there.
        # Without an address of its own, a bridge changes it as ports come and go.
        self.switch.ip("link set lo up", "link add lan up address 02:00:00:00:00:01 type bridge")
        for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
            del os.environ[name]

    def _replace_run(self) -> None:
        """Hides the machine's daemons. Records of clusters stay shared, or clusters would take each other for dead."""
        new = self.work / "run"
        run("mount", "-t", "tmpfs", "-o", "X-mount.mkdir,mode=755", "run", new)
        Path("/run/coracle").mkdir(exist_ok=True)
        for kept in ["coracle", "systemd/resolve", "resolvconf", "NetworkManager"]:  # /etc/resolv.conf may lead there.
            if Path("/run", kept).is_dir():
                run("mount", "-o", "X-mount.mkdir,bind", Path("/run", kept), new / kept)
        run("mount", "--no-mtab", "--make-shared", "--move", new, "/run")


class Host(Namespace):
    """A host at NETWORK.number. A local one is the switch itself, so that this process is on it."""

    def __init__(self, lab: Lab, name: str, number: int, *, local: bool = False) -> None:
        super().__init__(f"/proc/self/fd/{lab.switch.file.fileno()}" if local else None)
        self.lab, self.name, self.address = lab, name, f"{NETWORK}.{number}"
        # The wrapper that gives a command this host's name.
        self.prefix = [] if local else ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', name]
        if not local:
            self._plug_in()
        self._configure("lan" if local else "eth0")

    def _plug_in(self, options: str = "") -> None:
        path = f"/proc/{os.getpid()}/fd/{self.file.fileno()}"
        self.lab.switch.ip(f"link add name {self.name} master lan up type veth peer name eth0 {options} netns {path}")

    def _configure(self, link: str) -> None:
        self.ip("link set lo up", f"link set {link} up", f"address add {self.address}/24 dev {link}")
        self.ip(f"route add default via {NETWORK}.254")

    def launch(self, line: Word, *more: Word, name: str = "", cwd: Path | None = None) -> Process:
        """Starts a command as `run` takes it. The log is NAME.log, by default after the host; a restart continues it."""
        name = name or self.name
        log = self.lab.logs / f"{name}.log"
        if name not in self.lab.processes:
            log.unlink(missing_ok=True)
        with self.entered():
            process = self.lab.processes[name] = Process([*self.prefix, *words(line), *more], log, cwd)
        self.lab.callback(process.stop, timeout=STOP_TIMEOUT)
        return process

    def remove_pods(self, coracle: Path, data: Path) -> None:
        """Removes the pods and cgroups that outlive a node's process. A node that never started is no error."""
        self.run(coracle, "clean", "--data-dir", data, check=False)

    def reset_network(self) -> None:
        """As after a boot, the host has its addresses, and no other interface, route or rule."""
        hardware = self.ip("link show eth0").split("link/ether ")[1].split()[0]
        self.lab.switch.ip(f"link delete {self.name}")
        self.file = Namespace().file
        self._plug_in(f"address {hardware}")
        self._configure("eth0")

    def cut(self) -> None:
        """Packets vanish, and the link stays up."""
        self.lab.switch.ip(f"link set {self.name} nomaster")

    def reconnect(self) -> None:
        self.lab.switch.ip(f"link set {self.name} master lan")
