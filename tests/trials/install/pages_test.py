"""The gate does not run the install trial, so this test tells the editor of a page who would break it."""

import tomllib
import unittest

from install.pages import ROOT, Pages


class PagesTest(unittest.TestCase):
    def test_the_readme_begins_with_the_two_commands(self) -> None:
        pages = Pages()
        self.assertRegex(pages.build, "^cargo install ")
        self.assertRegex(pages.up, "^coracle up -d ")
        self.assertEqual(pages.tests, "tests/run")

    def test_the_debian_package_is_of_this_version(self) -> None:
        version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
        self.assertIn(f"/coracle_{version}_", Pages().deb[-1])
