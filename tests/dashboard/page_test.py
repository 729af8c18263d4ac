"""The dashboard in Chromium against a real cluster, with the binary that the variable CORACLE names. Needs root."""

import base64
import json
import os
import re
import unittest
from pathlib import Path

from report.browser import Browser, browser

from lab import Lab, until

from .shop import Dashboard, Shop

MARKUP = "<img id=marker src=x>"
PASSWORD = "never-on-a-page"
WEB = ".item[data-key='Deployment/shop/web']"


class Page(unittest.TestCase):
    shop: Shop
    dashboard: Dashboard
    tab: Browser

    @classmethod
    def setUpClass(cls) -> None:
        binary = Path(os.environ["CORACLE"]).resolve()
        cls.shop = Shop(cls.enterClassContext(Lab()), binary)
        cls.shop.deploy()
        # All pods start before the browser, which drops its pending requests when a network interface appears.
        script = f"echo '{MARKUP}'; for n in $(seq 9999); do echo line $n; sleep 1; done"
        cls.shop.kubectl("run talker --image=coracle/hello:1 --command -- sh -c", script)
        cls.shop.kubectl("wait pod/talker --for=condition=Ready")
        # The same holds for an IPv6 address, which is confirmed a second or two after its interface.
        until("settled addresses", lambda: "tentative" not in cls.shop.first.ip("address"))
        cls.dashboard = cls.shop.dashboard()
        cls.tab = cls.enterClassContext(browser(cls.shop.first))

    def setUp(self) -> None:
        self.tab.open(self.dashboard.url)
        self.tab.shows(WEB)

    def tearDown(self) -> None:
        """The page has thrown nothing, broken no rule of its policy, and made no element of an object's text."""
        self.assertIsNone(self.tab.value("document.getElementById('marker')"))
        for event in self.tab.events:
            self.assertNotEqual(event["method"], "Runtime.exceptionThrown", event)
            if event["method"] == "Log.entryAdded":
                self.assertIn("/api/", event["params"]["entry"].get("url", ""), event)

    def click(self, selector: str, pattern: str = "") -> None:
        self.tab.shows(selector, pattern)
        self.tab.click(selector)

    def set_colour(self, name: str, colour: str) -> None:
        self.shop.kubectl(f"-n shop patch configmap {name} -p", json.dumps({"data": {"colour": colour}}))

    def colour(self, name: str) -> str:
        return str(self.shop.get(f"-n shop configmap {name}")["data"]["colour"])

    def test_a_problem_leads_to_its_change_and_a_confirmed_undo_mends_it(self) -> None:
        self.shop.mistype_selector()
        self.addCleanup(self.shop.deploy)
        self.tab.shows(".problem", "apl.*Guessed cause")
        self.click(".guess a", "Service shop/api")
        self.tab.shows("aside", r'selector.*"api".*"apl"')
        self.click("#undo-change")
        self.tab.shows("dialog", r'revert\s+Service shop/api.*"apl".*"api"')
        self.tab.press("Enter")
        self.click("#dismiss", "Cancel")
        self.assertEqual(self.shop.visit("/api"), "503")
        self.tab.press("1")
        self.click(".guess button")
        self.click("#confirm", "Undo 1 object")
        self.tab.shows("#undo-title", "Undone")
        until("the API's return", lambda: self.shop.visit("/api") == "200")
        self.tab.shows(".verdict", "No problems")

    def test_an_undo_is_done_only_once_its_workload_is_ready(self) -> None:
        # This pod adds no network interface.
        overrides = json.dumps({"spec": {"hostNetwork": True, "terminationGracePeriodSeconds": 0}})
        self.shop.kubectl("run idle --image=coracle/hello:1 --overrides", overrides, "--command", "--", "sleep", "999")
        self.shop.kubectl("wait pod/idle --for=condition=Ready")
        self.shop.kubectl("delete pod idle")
        self.addCleanup(self.shop.kubectl, "delete pod idle")
        self.shop.kubectl("cordon -l kubernetes.io/os")
        self.addCleanup(self.shop.kubectl, "uncordon -l kubernetes.io/os")
        self.tab.open(f"{self.dashboard.origin}#/timeline?search=idle")
        self.click(".change", "deleted")
        self.click("#undo-change")
        self.click("#confirm")
        self.tab.shows("dialog", "^Written, and waiting.*waiting for 1 of 1 workload.*idle")
        self.shop.kubectl("uncordon -l kubernetes.io/os")
        self.tab.shows("dialog", "^Undone.*1 workload ready")
        self.assertEqual(self.shop.get("pod idle")["status"]["phase"], "Running")

    def test_going_back_performs_only_the_plan_that_was_read(self) -> None:
        self.shop.kubectl("-n shop create configmap paint --from-literal=colour=red")
        self.set_colour("paint", "green")
        self.tab.open(f"{self.dashboard.origin}#/timeline?namespace=shop&search=paint")
        self.click(".change", "green")
        self.click("#undo-since")
        self.tab.shows("dialog", r'namespace shop.*"green".*"red"')
        self.set_colour("paint", "blue")
        self.click("#confirm")
        self.tab.shows("dialog", r'out of date.*"blue".*"red"')
        # The second half of a double click.
        self.tab.value("document.getElementById('confirm').dispatchEvent(new MouseEvent('click', {detail: 2}))")
        self.assertIn("out of date", self.tab.text("dialog"))
        self.assertEqual(self.colour("paint"), "blue")
        self.click("#confirm")
        self.tab.shows("#undo-title", "Undone")
        self.assertEqual(self.colour("paint"), "red")

    def test_the_map_leads_from_a_url_to_pods_and_a_volume(self) -> None:
        self.tab.press("/", *"orders")
        self.tab.shows(".map", r"Ingress\s+shop.*Service.*Deployment.*PersistentVolumeClaim\s+orders")
        self.assertEqual(self.tab.value("document.querySelectorAll('.edge').length"), 5)
        self.click(WEB)
        self.tab.shows("aside", r"Memory.*iB.*Pods\s+web-")
        self.click("aside a[href*='tab=events']")
        self.tab.shows(".events", "Started")
        self.tab.open(self.tab.value("document.querySelector('.url a').href"))
        self.tab.shows("body", "web-")

    def test_objects_stay_text_and_secrets_stay_hidden(self) -> None:
        self.shop.kubectl("create secret generic vault --from-literal=password=former")
        patch = {"metadata": {"annotations": {"note": MARKUP}}, "stringData": {"password": PASSWORD}}
        self.shop.kubectl("patch secret vault -p", json.dumps(patch))
        self.shop.kubectl("annotate pod talker", f"note={MARKUP}")
        self.tab.press("2")
        shown = self.tab.shows("main", f"{MARKUP}.*Secret default/vault.*data.password")
        for value in (PASSWORD, base64.b64encode(PASSWORD.encode()).decode()):
            self.assertNotIn(value, shown)

    def test_a_log_goes_on_after_the_cluster_was_lost(self) -> None:
        self.click(".item[data-key='Pod/default/talker']")
        self.click("aside a[href*='tab=logs']")
        self.tab.shows("#log", f"{MARKUP}.*line 1")
        self.shop.first.stop()
        try:
            self.tab.shows("#banner", "connection to the cluster is lost")
            seen = self.tab.text("#log").count("line")
        finally:
            self.shop.first.start()
        self.tab.shows(".connection", "Live")
        numbers = [int(number) for number in re.findall(r"line (\d+)", self.tab.shows("#log", f"line {seen + 2}"))]
        self.assertEqual(numbers, list(range(1, len(numbers) + 1)))

    def test_an_update_keeps_focus_selection_and_scroll_position(self) -> None:
        for number in range(8):
            self.shop.kubectl(f"create configmap filler-{number}")
        self.tab.open(f"{self.dashboard.origin}#/timeline?only=changes", height=240)
        self.tab.shows(".change", "filler-7")
        self.tab.press(*"j" * 6)
        self.tab.value("getSelection().selectAllChildren(document.activeElement)")
        focused = "document.activeElement"
        place = f"[{focused}.href, String(getSelection()), {focused}.getBoundingClientRect().y]"
        link, selected, top = self.tab.value(place)
        self.assertIn("filler-2", selected)
        self.shop.kubectl("create configmap latest")
        self.tab.shows(".change", "latest")
        self.assertEqual(self.tab.value(place)[:2], [link, selected])
        self.assertAlmostEqual(self.tab.value(place)[2], top, delta=1)
        self.tab.press("Enter")
        self.tab.shows("aside:focus", "filler")
        self.tab.press("Escape")
        until("the return of the focus", lambda: self.tab.value(f"{focused}.href") == link)

    def test_each_view_has_an_address_and_fits_a_narrow_window(self) -> None:
        self.assertNotIn("token", self.tab.value("location.href"))
        views = {"applications": "orders", "timeline": "shop", "nodes": "Ready.*Memory.*Disk", "store": "leader.*Quota"}
        overflows = "[...document.querySelectorAll('html, main')].some(box => box.scrollWidth > box.clientWidth)"
        for view, pattern in views.items():
            self.tab.open(f"{self.dashboard.origin}#/{view}", width=360, scheme="dark")
            self.tab.shows("main", pattern)
            self.assertFalse(self.tab.value(overflows), view)

    def test_a_user_of_one_namespace_sees_it_until_the_command_ends(self) -> None:
        own = self.shop.dashboard(self.shop.viewer())
        self.tab.open(own.origin)
        self.tab.shows("#banner", "lacks the token")
        self.tab.open(own.url)
        self.assertNotIn("talker", self.tab.shows("main", "could not be made.*orders"))
        self.tab.press("3")
        self.tab.shows("main", "The nodes cannot be shown")
        own.process.stop()
        self.tab.shows("#banner", "connection to coracle dashboard is lost")
