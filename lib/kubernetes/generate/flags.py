#!/usr/bin/env python3
"""Prints the flags of upstream's programs in a directory, from their `--help`: program, name, type and default."""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

PROGRAMS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet")
FLAG = re.compile(r"^ +(?:-\w, )?--(?P<name>[\w-]+)(?: (?P<type>\S+(?: \S+)*?))?  ", re.MULTILINE)
DEFAULT = re.compile(r' \(default (?:"(.*)"|\[(.*)\]|(\S+))\)(?: \(DEPRECATED: .*\))?$')
# The help leaves out a default that is the type's zero.
ZEROS = {"bool": "false", "duration": "0s", "float": "0", "int": "0", "uint": "0", "quantity": "0", "Level": "0"}
# A word in back quotes within a flag's sentence takes the place of its type.
TYPES = {"": "bool", "RuntimeDefault": "bool"}
# Defaults that a program applies after it has read its flags, and that the help therefore lacks.
LATE_DEFAULTS = {
    "eviction-hard": "imagefs.available<15%,imagefs.inodesFree<5%,memory.available<100Mi,nodefs.available<10%,nodefs.inodesFree<5%",
}


def output(program: Path, flag: str) -> str:
    return subprocess.run([program, flag], check=True, capture_output=True, text=True).stdout


def flags(program: Path) -> Iterator[str]:
    text = output(program, "--help")
    found = list(FLAG.finditer(text))
    for flag, end in zip(found, [later.start() for later in found[1:]] + [len(text)], strict=True):
        if flag["name"] in ("help", "version"):
            continue
        # A heading follows the last flag of a section.
        sentences = re.split(r"\n\n\S", text[flag.end() : end])[0]
        default = DEFAULT.search(" ".join(sentences.split()))
        kind = re.sub(r"(?<=\w)(\d+|\[.*)$", "", flag["type"] or "")
        kind = TYPES.get(kind, kind if kind.isalpha() else "value")
        value = "".join(default.groups("")) if default else LATE_DEFAULTS.get(flag["name"], ZEROS.get(kind, ""))
        yield f"{program.name} {flag['name']} {kind} {value}".rstrip()


if __name__ == "__main__":
    directory = Path(sys.argv[1])
    release = output(directory / PROGRAMS[0], "--version").strip()
    print(f"# The flags of {release}: program, name, type and default. lib/kubernetes/README.md tells how to renew the list.")
    for name in PROGRAMS:
        print(*sorted(set(flags(directory / name))), sep="\n")
