"""A root directory that looks like the machine's, and whose changes end with the lab."""

import os
import sys
from pathlib import Path

from .commands import run
from .hosts import Lab


def make_root_disposable(lab: Lab, *needed: Path) -> None:
    """Moves this thread, and all that it starts later, to an overlay of `/` in memory.

    Of the machine's other file systems, those stay visible that hold its programs, this script or a `needed` path.
    Only the lab's directory and logs, `/run/coracle`, `/proc` and `/sys` remain the machine's own.
    """
    scratch = lab.work / "overlays"
    root = scratch / "root"
    run("mount", "-t", "tmpfs", "-o", "X-mount.mkdir", "overlays", scratch)
    paths = [Path("/"), Path("/usr"), Path(sys.prefix), Path(__file__), *needed]
    for number, point in enumerate(sorted({_mount_point(path) for path in paths})):
        if _is_tools_overlay(point):
            # It is read-only already. The kernel stacks only two overlays, and `/` may be the first.
            run("mount", "--bind", point, f"{root}{point}")
            continue
        upper, work = scratch / f"upper-{number}", scratch / f"work-{number}"
        upper.mkdir()
        upper.chmod(0o755)
        work.mkdir()
        options = f"X-mount.mkdir,lowerdir={point},upperdir={upper},workdir={work}"
        run("mount", "-t", "overlay", "-o", options, "overlay", f"{root}{point}")
    run("mount", "-t", "tmpfs", "-o", "mode=755", "dev", root / "dev")
    run("cp", "--archive", "--one-file-system", "/dev/.", root / "dev")
    for kept in ["/dev/pts", "/proc", "/sys", "/run"]:
        run("mount", "-o", "X-mount.mkdir,rbind", kept, f"{root}{kept}")
    for own in dict.fromkeys([lab.work, lab.logs]):
        run("mount", "-o", "X-mount.mkdir,bind", own, f"{root}{own}")
    former = Path.cwd()
    (root / ".machine").mkdir()
    run("mount", "--make-rprivate", "/")  # Or unmounting the former /run would also empty the new one.
    run("pivot_root", root, root / ".machine")
    run("umount", "--lazy", "/.machine")
    os.chdir(former if former.is_dir() else "/")
    # As under systemd, so that volumes can propagate mounts. No mount here is a peer of one of the machine.
    run("mount", "--make-rshared", "/")


def _is_tools_overlay(point: Path) -> bool:
    """True if the topmost mount at this point is that of `.ci/as-root`."""
    mounts = run("findmnt", "--raw", "--noheadings", "--output=FSTYPE,SOURCE,VFS-OPTIONS", "--mountpoint", point)
    return mounts.splitlines()[-1].startswith("overlay tools ro")


def _mount_point(path: Path) -> Path:
    return Path(run("findmnt", "--first-only", "--noheadings", "--output=TARGET", "--target", path).rstrip("\n"))
