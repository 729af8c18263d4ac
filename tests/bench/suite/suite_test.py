"""Tests of the page against its results file, and of the benchmark's own judgements and parsers."""

import json
import os
import sys
import tempfile
import unittest
from collections.abc import Mapping
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from lab import Failure, Lab, run
from lab.api import Client

from . import api_clients, instruments, page, soak, usage, web
from .excerpts import EXCERPTS
from .meter import Meter
from .results import Figure, Outcome, Results
from .rows import ROWS
from .setup import ROOT
from .tables import markdown, number


class Page(unittest.TestCase):
    def test_the_page_shows_each_excerpt_and_chart_once(self) -> None:
        self.assertCountEqual(page.names_in((ROOT / page.PAGE).read_text()), [*EXCERPTS, *page.CHARTS, "machine"])

    def test_the_page_shows_or_cites_each_row(self) -> None:
        shown = {name for excerpt in EXCERPTS.values() for name in excerpt.labels}
        for name in ROWS.keys() - shown:
            self.assertIn(f"the row `{name}`", (ROOT / page.PAGE).read_text())

    def test_added_rows_have_their_own_setup_and_leave_the_others(self) -> None:
        def measured(version: str, *names: str) -> Results:
            rows = {name: Outcome([Figure(f"{name} at {version}", "s", 1, 2)]) for name in names}
            return Results("today", {"CPU": f"cores {version}"}, {}, {"etcd": version}, [], rows)

        results = measured("v1", "clients", "store").plus(measured("v2", "store")).plus(measured("v3", "store"))
        results = page.published(results, ROOT)
        text = page.render(results, ROOT)[page.PAGE]
        for wanted in ["clients at v1", "store at v3", "| etcd v3 | ratio", "cores v1", "cores v3", "setup of `store`"]:
            self.assertIn(wanted, text)
        self.assertNotIn("cores v2", text)
        self.assertEqual(list(results.rows), ["clients"])
        self.assertTrue(results.row("store").method)
        with tempfile.TemporaryDirectory() as directory:
            results.save(Path(directory, "results"))
            self.assertEqual(Results.load(Path(directory, "results")), results)

    def test_each_row_has_a_method(self) -> None:
        self.assertCountEqual(page.methods(ROOT), ROWS)
        committed = Results.load(ROOT / page.RESULTS)
        self.assertEqual(page.published(committed, ROOT), committed, f"run tests/bench/publish {page.RESULTS}")

    def test_a_new_run_gets_its_methods_and_keeps_the_separate_rows(self) -> None:
        results = page.published(Results("today", {}, {}, {}, [], {"failover": Outcome()}), ROOT)
        self.assertEqual(list(results.rows), ["failover"])
        self.assertIn("bench failover", results.row("failover").method)
        self.assertTrue(results.row("test-clusters").figures)

    def test_pages_and_charts_are_those_of_the_committed_results(self) -> None:
        committed = ROOT / page.RESULTS
        files = page.render(Results.load(committed), ROOT) if committed.exists() else {}
        advice = f"run tests/bench/publish {page.RESULTS}"
        for path, text in files.items():
            self.assertEqual((ROOT / path).read_text(), text, f"{path}: {advice}")
        pictures = {path.relative_to(ROOT) for path in (ROOT / page.PICTURES).glob("benchmark-*")}
        self.assertEqual(pictures - files.keys(), set(), "these charts have no results: remove them")

    def test_blocks_are_replaced_and_prose_stays(self) -> None:
        rows = {
            "idle": Outcome([Figure("empty: memory", "MiB", 50.0, 400.0)], "upstream"),
            "store": Outcome(missing=["there is no etcd"]),
            "small-servers": Outcome(series={"disk, MB/s1": [[0.5, 0], [60, 70]]}),
        }
        results = Results("today", {"system": "Linux <7>"}, {}, {"kube-apiserver": "1.2"}, [], rows)
        block = "before\n<!-- results: {} -->\nstale\n<!-- end of results -->\nafter\n"
        with tempfile.TemporaryDirectory() as directory:
            root = Path(directory)
            results.save(root / page.RESULTS)
            self.assertEqual(Results.load(root / page.RESULTS), results)
            (root / page.PAGE).write_text(block.format("cluster.svg cluster") + block.format("store failover machine"))
            (root / "README.md").write_text(block.format("cluster.svg"))
            files = page.render(results, root)
            for path in page.PAGES:
                (root / path).write_text(files[path])
            self.assertEqual(page.render(results, root), files)
        text = files[page.PAGE]
        self.assertEqual([text.count(word) for word in ("before", "after", "stale", "![")], [2, 2, 0, 1])
        for wanted in [
            "| upstream 1.2 |",
            "| idle memory, MiB | 50.0 | 400 | **8.00** |",
            "Not measured: idle CPU.",
            "there is no etcd",
            "left the row `failover` out",
        ]:
            self.assertIn(wanted, text)
        self.assertIn("(docs/pictures/benchmark-cluster.svg)", files[Path("README.md")])
        charts = [ElementTree.fromstring(text) for path, text in files.items() if path.suffix == ".svg"]
        self.assertEqual(len(charts), 2)
        self.assertIn("400 MiB", charts[0].itertext())


class Figures(unittest.TestCase):
    def test_a_ratio_above_one_means_that_coracle_is_better(self) -> None:
        cases: list[tuple[str, Any, Any, float | None]] = [
            ("per s", 4, 2, 2),
            ("Gbit/s", 1, 2, 0.5),
            ("MiB", 4, 2, 0.5),
            ("s", 0, 2, None),
            ("s", 1, "killed for memory", None),
            ("s", 1, None, None),
        ]
        for unit, ours, theirs, ratio in cases:
            self.assertEqual(Figure("", unit, ours, theirs).ratio(), ratio, unit)

    def test_numbers_have_three_digits(self) -> None:
        shown = [number(value) for value in (0.0123, 0.5, 9.999, 99.96, 12345.6, 3, None)]
        self.assertEqual(shown, ["0.012", "0.50", "10.0", "100", "12,346", "3", "–"])

    def test_units_of_one_name_become_columns(self) -> None:
        outcome = Outcome.of({("put", "per s"): 4, ("put", "ms"): 1}, {("put", "per s"): 2}, "etcd")
        self.assertEqual(markdown(outcome).splitlines()[-1], "| put | 4 | 2 | **2.00** | 1 | – | – |")

    def test_tables_of_programs_are_read(self) -> None:
        heading = "\n### Title\n\n| figure | min | median | max | unit |\n|---|---|---|---|---|\n"
        text = f"{heading}| a | 1 | 2 | 3 | s |\n{heading}| b | | **4** | | MiB |\n"
        self.assertEqual(instruments.medians(text), {("a", "s"): 2, ("b", "MiB"): 4})
        self.assertRaises(Failure, instruments.table, "an error")


class Loads(unittest.TestCase):
    def test_only_a_load_without_errors_counts(self) -> None:
        report = "  812 requests in 1.00s, 1.2MB read\n"
        self.assertEqual(web.answers(report), 812)
        errors = ["  Non-2xx or 3xx responses: 3", "  Socket errors: connect 0, read 1, write 0, timeout 0"]
        for bad in ["", "  0 requests in 1.00s", *(report + error for error in errors)]:
            self.assertRaises(Failure, web.answers, bad)

    def test_the_meter_keeps_the_time_of_an_orphan_and_leaves_out_that_of_a_command(self) -> None:
        burn = "import time\nwhile time.process_time() < 0.2: pass"
        lab = Lab()  # It is not entered, since its namespaces need root.
        self.addCleanup(lab.close)
        meter = Meter(lab)
        before, with_commands = meter.seconds(), meter.seconds_with_commands()
        run(sys.executable, "-c", burn)
        self.assertEqual(meter.seconds(), before)
        run("setsid", "--fork", sys.executable, "-c", burn)
        meter.until("the end of the orphan", lambda: not usage.children(str(os.getpid())))
        self.assertGreaterEqual(meter.seconds() - before, 0.2)
        self.assertGreaterEqual(meter.seconds_with_commands() - with_commands, 0.4)


def workload(name: str, *cpu: float, failure: str = "", stalled: float = 0) -> api_clients.Workload:
    totals = [{"operations": 1000, "seconds": 2, "cpu": seconds, "stalled": stalled} for seconds in cpu]
    return {"name": name, "label": name, "totals": totals, "failure": failure}


class Rankings(unittest.TestCase):
    def test_the_worst_workload_is_first_and_the_mean_last(self) -> None:
        outcome = api_clients.compared([workload("get", 1, 8), workload("4000 pods", 4, 2)], "upstream")
        self.assertEqual(
            markdown(outcome).splitlines()[2:],
            [
                "| 4,000 pods | 4.00 | 2.00 | **0.50** | 500 | 500 | **1.00** |",
                "| get | 1.00 | 8.00 | **8.00** | 500 | 500 | **1.00** |",
                "| **geometric mean** | 2.00 | 4.00 | **2.00** | 500 | 500 | **1.00** |",
            ],
        )

    def test_a_failed_workload_leaves_no_mean(self) -> None:
        outcome = api_clients.compared([workload("get", 1, 8), workload("list", failure="empty")], "upstream")
        self.assertEqual({figure.name for figure in outcome.figures}, {"get"})
        self.assertEqual(outcome.failures, ["list: empty"])

    def test_the_steepest_growth_is_first_and_a_stall_counts_in_place_of_cpu_time(self) -> None:
        outcome = api_clients.grown([workload("load", 9, 1, stalled=5), workload("page", 6, 2)])
        lines = ["| page, CPU ms | 2.00 | 6.00 | 3.00 |", "| load, ms | 5.00 | 5.00 | 1.00 |"]
        self.assertEqual(markdown(outcome).splitlines()[2:], lines)


class Maps(Client):
    """ConfigMaps in a dictionary."""

    def __init__(self) -> None:
        self.stored: dict[str, str] = {}

    def send(self, method: str, path: str, body: Mapping[str, Any] | None = None) -> str:
        if body:
            metadata = {**body["metadata"], "resourceVersion": "1"}
            self.stored[metadata["name"]] = json.dumps({**body, "metadata": metadata})
            return ""
        return self.stored[path.rsplit("/", 1)[1]]


class Soak(unittest.TestCase):
    def test_growth_is_told_from_a_level(self) -> None:
        steps = range(360)
        cases: list[tuple[str, soak.Gauge, list[float], bool]] = [
            ("warms up", soak.MEMORY, [min(step, 60) for step in steps], True),
            ("leaks after a peak", soak.MEMORY, [200, *(40 + step / 10 for step in steps)], False),
            ("one spike", soak.DESCRIPTORS, [500 if step == 350 else 100 for step in steps], True),
            ("leaks", soak.DESCRIPTORS, [100 + step // 3 for step in steps], False),
        ]
        for name, gauge, samples, flat in cases:
            self.assertEqual(gauge.is_flat(samples), flat, name)

    def test_only_a_server_that_restarts_may_take_its_steps_late(self) -> None:
        late, leak = [50.0] * 270 + [75.0] * 90, [50.0] * 270 + [90.0] * 90
        self.assertTrue(soak.MEMORY.is_flat(late, restarts=True))
        self.assertFalse(soak.MEMORY.is_flat(late))
        self.assertFalse(soak.MEMORY.is_flat(leak, restarts=True))

    def test_the_disk_may_hold_two_snapshots_but_not_a_log_that_is_never_cut(self) -> None:
        data, index, reserve = 100, 135, 34
        during_snapshot = reserve + index + 3 * data
        log_of_an_hour = 450
        self.assertLessEqual(during_snapshot, soak.disk_limit(data))
        self.assertGreater(reserve + index + log_of_an_hour, soak.disk_limit(data))

    def test_a_lost_write_is_found_before_it_is_overwritten(self) -> None:
        maps = Maps()
        ledger = soak.Ledger(maps, 2)
        former = dict(maps.stored)
        for _ in range(4):
            ledger.write(maps)
        ledger.check_all(maps)
        self.assertEqual((ledger.writes, ledger.lost), (4, []))
        maps.stored = former
        ledger.write(maps)
        self.assertEqual(ledger.lost, ["m1 has write 0 after 3 was acknowledged"])
