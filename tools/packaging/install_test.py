"""Tests of a release's files: `build` packs a small program, and `install.sh` gets it from a server on loopback."""

import hashlib
import io
import os
import platform
import shutil
import subprocess
import tarfile
import tempfile
import threading
import tomllib
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import ClassVar

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PROGRAM = """#include <stdio.h>
#include <string.h>
int main(int count, char **words) {
    if (count > 3 && !strcmp(words[3], "1.31")) return 2;
    for (int at = 1; count > 2 && at < count; at++) printf("%s|", words[at]);
    return puts("coracle 9.9") < 0;
}"""
OLD = b"the program of an earlier release"


def release(directory: Path, *flags: str, url: str | None = None) -> dict[str, bytes]:
    binary, out = directory / "program", Path(tempfile.mkdtemp(dir=directory))
    subprocess.run(["cc", *flags, "-x", "c", "-o", binary, "-"], input=PROGRAM, text=True, check=True)
    options = ["--url", url] if url else []
    subprocess.run([HERE / "build", "--binary", binary, "--out", out, *options], stdout=subprocess.DEVNULL, check=True)
    return {path.name: path.read_bytes() for path in out.iterdir()}


class Release(unittest.TestCase):
    static: ClassVar[dict[str, bytes]]
    dynamic: ClassVar[dict[str, bytes]]

    @classmethod
    def setUpClass(cls) -> None:
        with tempfile.TemporaryDirectory() as directory:
            cls.static, cls.dynamic = release(Path(directory), "-static"), release(Path(directory))

    def setUp(self) -> None:
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.target = self.home / "my bin/coracle"
        self.target.parent.mkdir()
        self.target.write_bytes(OLD)
        (self.home / "tmp").mkdir()
        self.files = dict(self.static)
        self.archive = next(name for name in self.files if name.endswith(".tar.gz"))
        self.cut: set[str] = set()
        self.path = "/usr/bin:/bin"
        self.variables: dict[str, str] = {}
        files, cut = self.files, self.cut

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                name = self.path.removeprefix("/v1/")
                content = files.get(name, b"")
                self.send_response(200 if name in files else 404)
                self.send_header("Content-Length", str(len(content)))
                self.end_headers()
                self.wfile.write(content[: len(content) // 2] if name in cut else content)

            def log_message(self, *_: object) -> None:
                pass

        server = self.enterContext(HTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.shutdown)
        self.base = f"http://127.0.0.1:{server.server_port}/v1/"

    def install(self, *arguments: str, script: bytes | None = None) -> tuple[int, str]:
        """Runs the release's own script from a pipe, and checks that it leaves no temporary file."""
        done = subprocess.run(
            ["/bin/sh", "-s", "--", "--dir", self.target.parent, *arguments],
            input=script or self.files["install.sh"],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env={"PATH": self.path, "HOME": str(self.home), "TMPDIR": str(self.home / "tmp"), **self.variables},
            check=False,
        )
        self.assertEqual({*os.listdir(self.target.parent), *os.listdir(self.home / "tmp")} - {"kubectl"}, {"coracle"})
        return done.returncode, done.stdout.decode()

    def assert_installed(self, base: str) -> str:
        code, output = self.install(base)
        self.assertEqual(code, 0, output)
        self.assertEqual(subprocess.check_output([self.target], text=True), "coracle 9.9\n")
        return output

    def assert_refused(self, reason: str, *arguments: str, code: int = 1) -> None:
        actual, output = self.install(*arguments)
        self.assertEqual(actual, code, output)
        self.assertIn(reason, output)
        self.assertEqual(self.target.read_bytes(), OLD)

    def test_it_replaces_the_old_program_and_tells_what_to_do_next(self) -> None:
        with self.target.open("rb") as running:
            output = self.assert_installed(self.base)
            self.assertEqual(running.read(), OLD)
        self.assertIn(f'export PATH="{self.target.parent}:$PATH"', output)
        self.path = f"{self.target.parent}:{self.path}"
        output = self.assert_installed(self.base)
        self.assertNotIn("export PATH", output)
        self.assertIn("\n  coracle up -d\n", output)

    def test_busybox_alone_is_enough(self) -> None:
        self.path = str(self.home / "busybox")
        os.mkdir(self.path)
        subprocess.run([str(shutil.which("busybox")), "--install", "-s", self.path], check=True)
        self.assert_installed(self.base)
        kubectl = self.target.with_name("kubectl")
        self.assertEqual(os.readlink(kubectl), "coracle")
        # A kubectl of the user's stays.
        kubectl.unlink()
        kubectl.write_bytes(OLD)
        self.assert_installed(self.base)
        self.assertEqual(kubectl.read_bytes(), OLD)

    def test_a_directory_with_a_program_for_glibc_serves_too(self) -> None:
        for name, content in self.dynamic.items():
            (self.home / name).write_bytes(content)
        self.assert_installed(str(self.home))

    def test_an_archive_with_another_checksum_is_refused(self) -> None:
        self.files[self.archive] = next(self.dynamic[name] for name in self.dynamic if name.endswith(".tar.gz"))
        self.assert_refused("has the checksum", self.base)

    def test_an_archive_without_the_program_is_refused(self) -> None:
        for kind, content, reason in [
            (tarfile.SYMTYPE, b"", "is not a program"),
            (tarfile.REGTYPE, b"", "is not a program"),
            (tarfile.REGTYPE, b"#!/bin/sh\n", "does not report a version"),
        ]:
            packed, member = io.BytesIO(), tarfile.TarInfo("coracle")
            member.type, member.size = kind, len(content)
            member.linkname = "other" if member.issym() else ""
            with tarfile.open(fileobj=packed, mode="w:gz") as archive:
                archive.addfile(member, io.BytesIO(content))
            self.files[self.archive] = packed.getvalue()
            self.files["SHA256SUMS"] = f"{hashlib.sha256(packed.getvalue()).hexdigest()}  {self.archive}\n".encode()
            self.assert_refused(reason, self.base)

    def test_a_download_that_is_cut_or_missing_is_refused(self) -> None:
        self.cut.add(self.archive)
        self.assert_refused(f"cannot get {self.base}{self.archive}", self.base)
        self.assert_refused("cannot get", self.base + "other")

    def test_a_script_that_is_cut_does_nothing(self) -> None:
        script = self.files["install.sh"].rstrip()
        for lost in range(1, 20):
            self.install(self.base, script=script[:-lost])
            self.assertEqual(self.target.read_bytes(), OLD)

    def test_the_list_has_to_name_one_archive_for_this_machine(self) -> None:
        sums = self.files["SHA256SUMS"]
        self.files["SHA256SUMS"] = sums.replace(b"-linux-", b"-linux-other")
        self.assert_refused("lists no archive", self.base)
        self.files["SHA256SUMS"] = sums.replace(b"  coracle-", b"  coracle-1/../")
        self.assert_refused("lists no archive", self.base)
        self.files["SHA256SUMS"] = sums + sums
        self.assert_refused("several archives", self.base)

    def test_an_install_line_of_k3s_becomes_a_service(self) -> None:
        config = self.home / "config.yaml"
        self.variables = {
            "K3S_CONFIG_FILE": str(config),
            "INSTALL_K3S_EXEC": "--etcd-snapshot-schedule-cron '0 * * * *' -d /data",
            "INSTALL_K3S_SKIP_START": "true",
            "INSTALL_K3S_CHANNEL": "v1.31",
        }
        _, output = self.install(self.base, "--agent-token=it's", "--debug")
        flags = "--etcd-snapshot-schedule-cron|0 * * * *|--debug|--k3s-parts=traefik-if-available|--k3s-parts=traefik-v2-kinds"
        self.assertIn(f"install|--no-start|server|--config|{config}|{flags}|coracle", output)
        self.assertIn("INSTALL_K3S_CHANNEL has no effect", output)
        kept = self.home / "config.yaml.d/zz-install.yaml"
        self.assertEqual(kept.read_text(), "data-dir: '/data'\nagent-token: 'it''s'\n")
        self.assertEqual(kept.stat().st_mode & 0o777, 0o600)
        self.variables = {"K3S_CONFIG_FILE": str(config), "K3S_URL": "https://127.0.0.1:1"}
        self.assertIn(f"install|agent|--config|{config}|coracle", self.install(self.base)[1])

    def test_the_version_of_k3s_chooses_that_of_kubernetes(self) -> None:
        self.variables = {"K3S_CONFIG_FILE": str(self.home / "config.yaml"), "INSTALL_K3S_VERSION": "v1.35.0+k3s1"}
        _, output = self.install(self.base, "server")
        self.assertIn("|--kubernetes-version=1.35|", output)
        self.assertNotIn("has no effect", output)
        _, output = self.install(self.base, "server", "--kubernetes-version=1.36")
        self.assertIn("INSTALL_K3S_VERSION has no effect", output)

    def test_a_line_with_an_older_version_keeps_the_installed_one(self) -> None:
        functions = self.files["install.sh"].decode().removesuffix('{ main "$@"; }\n')
        (self.home / "unit").write_text("ExecStart=coracle server --kubernetes-version=1.35\n")
        for asked, expected in [("v1.34.1", "1.35\n"), ("v1.36.1", "1.36\n")]:
            script = f"{functions}unit=unit config=c target=true INSTALL_K3S_VERSION={asked}; wanted_minor"
            done = subprocess.run(["/bin/sh", "-c", script], cwd=self.home, capture_output=True, text=True, check=True)
            self.assertEqual(done.stdout, expected)

    def test_a_bare_line_is_k3ss_unless_k3s_is_there(self) -> None:
        self.variables = {"K3S_CONFIG_FILE": str(self.home / "config.yaml"), "INSTALL_K3S_BIN_DIR": "/unused"}
        service = "install|--in-place|server|"
        self.assertIn(service, self.install(self.base)[1])
        (self.home / "k3s").symlink_to("/bin/true")
        self.path += f":{self.home}"
        self.assertNotIn(service, self.install(self.base)[1])
        self.assertIn(service, self.install(self.base, script=self.files["install-k3s.sh"])[1])

    def test_the_uninstall_script_deletes_nothing_in_doubt(self) -> None:
        functions = self.files["install.sh"].decode().removesuffix('{ main "$@"; }\n')
        names = "directory=$PWD role=server k3s_unit=k3s data=d config=c kubeconfig=k second_name=s unit=unit mount=ours"
        subprocess.run(["/bin/sh", "-c", f"{functions}{names}; write_scripts"], cwd=self.home, check=True)
        # The first step that removes something ends the script, with the status 9.
        for name, body in [("id", "echo 0"), ("coracle", '[ "$2" = phase ] && exit "$LEAVE"; exit 9')]:
            (self.home / name).write_text(f"#!/bin/sh\n{body}\n")
            (self.home / name).chmod(0o755)
        for unit, leave, flags, expected in [
            ("ours", "0", "", 9),
            ("ours", "0", "--help", 2),
            ("ours", "1", "", 1),
            ("other", "0", "", 1),
            ("other", "1", "--force", 9),
        ]:
            (self.home / "unit").write_text(unit)
            variables = {"PATH": f"{self.home}:{self.path}", "LEAVE": leave}
            command = ["./k3s-uninstall.sh", *flags.split()]
            done = subprocess.run(command, cwd=self.home, env=variables, capture_output=True, check=False)
            self.assertEqual(done.returncode, expected, done.stderr)

    def test_the_uninstall_script_deletes_only_copies_of_its_clusters_kubeconfig(self) -> None:
        functions = self.files["install.sh"].decode().removesuffix('{ main "$@"; }\n')
        functions = functions.replace("/etc/rancher/k3s/k3s.yaml", "k3s.yaml")
        names = "directory=$PWD role=server k3s_unit=k3s data=. config=c kubeconfig=k second_name=s unit=unit mount=ours"
        subprocess.run(["/bin/sh", "-c", f"{functions}{names}; write_scripts"], cwd=self.home, check=True)
        # The step after the copies ends the script.
        for name, body in [("id", "echo 0"), ("coracle", '[ "$1" != clean ] || exit 9')]:
            (self.home / name).write_text(f"#!/bin/sh\n{body}\n")
            (self.home / name).chmod(0o755)
        (self.home / "unit").write_text("ours")
        admin = "- name: coracle\n    cluster: coracle\ncurrent-context: coracle\n    client-key-data: a\n"
        (self.home / "admin.kubeconfig").write_text(admin)
        renamed = admin.replace("coracle", "default")
        for copy, stays in [
            (f"# Written by Coracle's server.\n{renamed}", False),
            (f"- {{name: default, context: {{cluster: coracle, user: coracle}}}}\n{admin}", False),
            (renamed.replace("data: a", "data: b"), True),
            (f"{renamed}- name: other\n    token: b\n", True),
        ]:
            (self.home / "k").write_text(copy)
            variables = {"PATH": f"{self.home}:{self.path}"}
            done = subprocess.run(["./k3s-uninstall.sh"], cwd=self.home, env=variables, check=False)
            self.assertEqual((done.returncode, (self.home / "k").exists()), (9, stays), copy)

    def test_the_address_is_the_argument_or_the_variable_or_the_builders(self) -> None:
        script = release(self.home, "-static", url=self.base)["install-k3s.sh"]
        self.variables = {"K3S_CONFIG_FILE": str(self.home / "config.yaml"), "INSTALL_K3S_SKIP_START": "true"}
        for line, expected in [("", "|server|"), ("agent", "|agent|"), ("--disable traefik", "|--disable|traefik|")]:
            self.assertIn(expected, self.install(*line.split(), script=script)[1])
        self.variables = {"CORACLE_RELEASE_URL": f"{self.base}mirror"}
        self.assertIn(f"cannot get {self.base}mirror/", self.install(script=script)[1])
        self.assert_installed(self.base)

    def test_a_release_without_an_address_guesses_none(self) -> None:
        self.assert_refused("CORACLE_RELEASE_URL\n", code=2)
        self.assert_refused("CORACLE_RELEASE_URL\n", "server", "--cluster-init", code=2)
        self.assert_refused("neither a directory nor a URL", "localhost/v1", code=2)

    def test_the_metadata_of_binstall_leads_to_the_program(self) -> None:
        version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
        metadata = tomllib.loads((ROOT / "coracle/Cargo.toml").read_text())["package"]["metadata"]["binstall"]
        url = metadata["overrides"][f"{platform.machine()}-unknown-linux-musl"]["pkg-url"]
        self.assertEqual(url.replace("{ version }", version).rpartition("/")[2], self.archive)
        (self.home / self.archive).write_bytes(self.files[self.archive])
        with tarfile.open(self.home / self.archive) as archive:
            self.assertEqual(archive.getmember(metadata["bin-dir"].replace("{ bin }", "coracle")).mode, 0o755)
