"""Unit tests of the verdicts and the pages. They start no server."""

import json
import shutil
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

from comparison import chart, instructions, pages
from wibertests.rig.paths import ROOT


class InstructionTests(unittest.TestCase):
    def problems(self, **counts):
        return list(instructions.problems(counts, {"lone": 1_000, "jobs": 2_000}))

    def test_a_fall_and_a_rise_of_a_tenth_pass(self):
        self.assertEqual(self.problems(lone=1_100, jobs=500), [])

    def test_a_larger_rise_fails_even_if_another_count_falls(self):
        [problem] = self.problems(lone=1_101, jobs=500)
        self.assertIn("'lone' needs 10.1% more", problem)

    def test_a_load_without_a_baseline_fails(self):
        self.assertEqual(self.problems(new=1), ["The load 'new' has no baseline."])

    def test_the_baseline_has_every_load(self):
        self.assertEqual(json.loads(instructions.BASELINE.read_text()).keys(), instructions.LOADS.keys())

    def test_an_empty_profile_fails(self):
        self.assertEqual(self.problems(lone=0), ["Callgrind counted nothing for 'lone'."])


class PageTests(unittest.TestCase):
    def test_redis_has_a_column_only_for_one_node_and_can_win(self):
        cells = {"lone/1/wiber": [1], "get/1/wiber": [2], "get/1/redis": [3], "get/3/wiber": [4]}
        results = {"machine": "a test", "versions": [], "seconds": 1, "rounds": 1, "cells": cells}
        _, one, three = pages.tables(results).split("\n\n")
        self.assertIn("| 1 publisher | **1** |  |  |\n| Keys, 64 readers | 2 | **3** |  |", one)
        self.assertNotIn("Redis", three)
        labels = list(ElementTree.fromstring(chart.draw(results)).itertext())
        self.assertEqual((labels.count("Redis, syncing"), labels.count("one node only")), (1, 1))

    def test_the_readme_names_the_fastest_peer_that_syncs(self):
        cells = {"get/1/wiber": [2], "get/1/redis": [3], "get/1/nats-sync": [1], "get/1/nats": [9]}
        cells |= {"get/3/wiber": [5], "get/3/nats-sync": [4]}
        results = {"machine": "a test", "versions": [], "seconds": 1, "rounds": 1, "cells": cells}
        self.assertIn("| Keys, 64 readers | 2 | Redis: **3** | **5** | nats-server: 4 |", pages.summary(results))

    def test_the_pages_show_the_saved_results(self):
        results = json.loads((ROOT / "Benchmarks/results.json").read_text())
        self.assertIn(pages.tables(results), (ROOT / "docs/benchmarks.md").read_text())
        self.assertIn(pages.summary(results), (ROOT / "README.md").read_text())
        self.assertEqual(chart.draw(results), (ROOT / "docs/images/benchmarks.svg").read_text())

    def test_every_page_shows_a_loss_a_failure_and_a_missing_cell(self):
        cells = {"lone/3/wiber": [10, 90, 20], "lone/3/rabbitmq": [99, "failed", 99], "lone/3/nats-sync": [30] * 3}
        cells["few/3/nats"] = [40] * 3
        root, names = Path(self.enterContext(tempfile.TemporaryDirectory())), ["README.md", "docs/benchmarks.md"]
        for folder in "docs/images", "Benchmarks":
            (root / folder).mkdir(parents=True)
        for name in names:
            shutil.copyfile(ROOT / name, root / name)
        pages.write({"machine": "a test", "versions": [], "seconds": 1, "rounds": 3, "cells": cells}, root)
        self.assertIn("| 20 | RabbitMQ: failed |", (root / "README.md").read_text())
        self.assertIn("| 1 publisher | 20 | failed | **30** | not run |", (root / "docs/benchmarks.md").read_text())
        labels = set(ElementTree.parse(root / "docs/images/benchmarks.svg").getroot().itertext())
        self.assertLessEqual({"20", "failed", "30", "not run"}, labels)


if __name__ == "__main__":
    unittest.main()
