"""Tests that each checker accepts what is right and finds what is wrong."""

import unittest

from .checks import (
    Object,
    Write,
    differences,
    lost_writes,
    misfits,
    omissions,
    outages,
    unconverted,
    unrecorded,
    unsettled,
)

READY = {"conditions": [{"type": "Ready", "status": "True"}]}


def settled() -> dict[str, list[Object]]:
    counts = {"replicas": 1, "updatedReplicas": 1, "availableReplicas": 1, "observedGeneration": 2}
    pod = {"metadata": {"name": "p", "labels": {"app": "steady"}}, "spec": {"nodeName": "a"}}
    return {
        "nodes": [{"metadata": {"name": "a"}, "spec": {}, "status": READY}],
        "deployments": [{"metadata": {"name": "d", "generation": 2}, "spec": {"replicas": 1}, "status": counts}],
        "pods": [pod | {"status": READY | {"phase": "Running", "podIP": "ip"}}],
        "endpointslices": [{"endpoints": [{"addresses": ["ip"], "conditions": {"ready": True}}]}],
        "jobs": [],
        "persistentvolumeclaims": [],
        "persistentvolumes": [],
    }


class Checks(unittest.TestCase):
    def test_the_journal_has_each_acknowledged_write_once_and_in_order(self) -> None:
        history = {"a": [Write("1", True), Write("2", True), Write(None, False)]}
        cases: list[tuple[list[str | None], bool]] = [
            (["1", "2"], True),
            (["1", "2", None], True),
            (["1"], False),
            (["2", "1"], False),
            (["1", "2", "2"], False),
        ]
        for values, is_right in cases:
            self.assertEqual(not unrecorded(history, {"a": values}), is_right, values)

    def test_a_full_disk_excuses_only_missing_records(self) -> None:
        history = {"a": [Write("1", True), Write("2", True), Write("3", True)]}
        cases = [([], True), (["1", "3"], True), (["3", "1"], False), (["2", "2"], False), (["4"], False)]
        for values, is_right in cases:
            self.assertEqual(not unrecorded(history, {"a": values}, {"a"}), is_right, values)

    def test_only_the_last_acknowledged_write_and_later_ones_may_be_stored(self) -> None:
        one, two, maybe, gone = Write("1", True), Write("2", True), Write("2", False), Write(None, True)
        cases: list[tuple[list[Write], list[str | None]]] = [
            ([], [None]),
            ([one], ["1"]),
            ([one, two], ["2"]),
            ([one, maybe], ["1", "2"]),
            ([maybe], [None, "2"]),
            ([one, gone], [None]),
        ]
        for writes, allowed in cases:
            for value in (None, "1", "2"):
                found = lost_writes({"k": writes} if writes else {}, {"k": value} if value else {})
                self.assertEqual(not found, value in allowed, (writes, value))

    def test_views_differ_by_objects_and_versions(self) -> None:
        view = {"same": ("u", 1), "old": ("u", 1), "gone": ("u", 1)}
        self.assertEqual(differences(view, dict(view)), [])
        found = differences(view, {"same": ("u", 1), "old": ("u", 2), "new": ("u", 1)})
        self.assertEqual(found, ["has old as ('u', 1), not ('u', 2)", "keeps gone, which is gone", "lacks new"])

    def test_a_list_has_every_lasting_object(self) -> None:
        for names, is_right in [("ab", True), ("abc", True), ("ac", False), ("", False)]:
            listed = [{"metadata": {"name": name}} for name in names]
            self.assertEqual(not omissions(listed, ["a", "b"]), is_right, names)

    def test_objects_come_in_the_requested_version(self) -> None:
        objects = [{"apiVersion": "g/v1", "metadata": {"name": "a"}}]
        self.assertEqual(unconverted(objects, "g/v1"), [])
        self.assertEqual(unconverted(objects, "g/v2"), ["got /a in g/v1"])

    def test_an_event_fits_the_view(self) -> None:
        for kind, name, version, fits in [
            ("ADDED", "new", 6, True),
            ("ADDED", "new", 5, True),
            ("ADDED", "new", 4, False),
            ("ADDED", "known", 6, False),
            ("MODIFIED", "known", 6, True),
            ("MODIFIED", "known", 5, False),
            ("MODIFIED", "new", 6, False),
            ("DELETED", "known", 6, True),
            ("DELETED", "new", 6, False),
            ("DELETED", "new", 5, True),
            ("DELETED", "known", 4, False),
        ]:
            one = {"metadata": {"name": name, "resourceVersion": str(version)}}
            self.assertEqual(not misfits({"/known": ("u", 5)}, 5, kind, one), fits, (kind, name, version))

    def test_an_outage_is_a_gap_without_an_excuse(self) -> None:
        self.assertEqual(outages([], (0, 10), [], 3), [(0, 10)])
        self.assertEqual(outages([3, 6, 9], (0, 10), [], 3), [])
        self.assertEqual(outages([1, 6], (0, 10), [], 3), [(1, 6), (6, 10)])
        self.assertEqual(outages([1, 3], (0, 10), [(2, 8)], 3), [])
        self.assertEqual(outages([1], (0, 10), [(2, 4)], 3), [(4, 10)])

    def test_each_deviation_is_unsettled(self) -> None:
        self.assertEqual(unsettled(settled(), ["a"]), [])
        cases: list[tuple[str, str, object, str]] = [
            ("nodes", "status", {}, "node a"),
            ("nodes", "spec", {"taints": [{}]}, "node a"),
            ("deployments", "metadata", {"name": "d", "generation": 3}, "not rolled out"),
            ("pods", "status", {"phase": "Pending"}, "is Pending"),
            ("pods", "spec", {"nodeName": "b"}, "DaemonSet"),
            ("endpointslices", "endpoints", None, "endpoints"),
        ]
        for resource, field, value, text in cases:
            world = settled()
            world[resource][0][field] = value
            self.assertIn(text, "".join(unsettled(world, ["a"])))
        for resource in ("jobs", "persistentvolumeclaims", "persistentvolumes"):
            self.assertIn("is left", "".join(unsettled(settled() | {resource: [{"metadata": {"name": "x"}}]}, ["a"])))
