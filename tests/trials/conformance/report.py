"""Summary of ginkgo's JSON report: results by area, failures by cause."""

import json
import re
from collections import Counter, defaultdict
from pathlib import Path


def name(spec):
    return " ".join([*spec["ContainerHierarchyTexts"], spec["LeafNodeText"]])


def cause(spec):
    """The failure's message without what differs from run to run."""
    message = re.sub(r"0x[0-9a-f]+|\d{4,}|\d+\.\d+s", "N", spec["Failure"]["Message"])
    return f"{spec['State']}: {' '.join(message.split())[:300]}"


def summarize(path: Path, may_skip: bool = False) -> bool:
    """Prints the summary and writes the log of each failure beside the report. True if all tests passed."""
    suites = json.loads(path.read_text())
    if not suites:
        print("there is no report, since a process of the suite crashed; see suite.log")
        return False
    suite = suites[0]
    specs, selected = suite["SpecReports"], suite["PreRunStats"]["SpecsThatWillRun"]
    # A test that skips itself has a reason; one that was not selected has none.
    tests = [spec for spec in specs if spec["LeafNodeType"] == "It" and (spec["State"] == "passed" or "Failure" in spec)]
    skipped = [test for test in tests if may_skip and test["State"] == "skipped"]
    tests = [test for test in tests if not (may_skip and test["State"] == "skipped")]
    selected -= len(skipped)
    for reason, count in Counter(cause(test) for test in skipped).most_common():
        print(f"{count} {reason}")
    areas, causes = defaultdict(list), defaultdict(list)
    for test in tests:
        areas[name(test).split()[0].strip("[]")].append(test)
        if test["State"] != "passed":
            causes[cause(test)].append(test)
    for text, failed in sorted(causes.items(), key=lambda item: -len(item[1])):
        print(text)
        for test in failed:
            print(f"    {name(test)}")
            log = path.with_name(re.sub(r"\W+", "-", name(test)).strip("-")[:200] + ".log")
            where = "{FileName}:{LineNumber}".format(**test["Failure"]["Location"])
            log.write_text(f"{test.get('CapturedGinkgoWriterOutput', '')}\n{where}\n{test['Failure']['Message']}\n")
    print("\n| area | passed | of |\n|---|---|---|")
    for area, group in [*sorted(areas.items()), ("all", tests)]:
        print(f"| {area} | {sum(test['State'] == 'passed' for test in group)} | {len(group)} |")
    if len(tests) < selected:
        print(f"\n{selected - len(tests)} of {selected} selected tests did not run")
    return len(tests) == selected > 0 and not causes


def passed(path):
    suites = json.loads(path.read_text())
    return [name(spec) for spec in suites[0]["SpecReports"] if spec["LeafNodeType"] == "It" and spec["State"] == "passed"]
