"""Planted violations that the counting and the comparison must find. applications-test runs these first."""

import tempfile
import unittest
from dataclasses import replace
from pathlib import Path

from ledger import Counts, Ledger
from results import regressions

CLEAN = Counts(acknowledged=20, lost=0, repeated=0, failed=0, gap=1, beat_gap=0, overlap=0, recovered=True)


def served(client: str, seconds: range) -> list[str]:
    return [f"{time} {client} {kind} {time}000-{client}" for time in seconds for kind in ("acknowledged", "done")]


def count(*lines: str, stored: str = "") -> Counts:
    """Counts the seconds 10 to 30, in which the node 'cut' has a fault and one other client is always served."""
    with tempfile.TemporaryDirectory() as directory:
        run = Path(directory)
        (run / "ledger").write_text("\n".join([*served("steady/1", range(40)), *lines, ""]))
        (run / "events").write_text("partition 10 30 cut recovered\n")
        (run / "stored").write_text(stored)
        ledger = Ledger(run)
        return ledger.count(ledger.events[0])


class CountingTests(unittest.TestCase):
    def test_other_events_do_not_count(self) -> None:
        self.assertEqual(CLEAN, count("5 cut/1 acknowledged 5000-x", "15 cut/1 done 5000-steady/1"))

    def test_a_long_task_is_lost_in_the_event_in_which_it_was_due(self) -> None:
        self.assertEqual(1, count("5 cut/1 acknowledged 25000-x").lost)

    def test_repeats_of_messages_rows_and_ticks(self) -> None:
        counts = count("35 a/1 done 15000-steady/1", *["12 webhook done beat-x"] * 2, stored="15000-x 15000-x")
        self.assertEqual((3, 18), (counts.repeated, counts.beat_gap))

    def test_a_repeat_that_is_repeated_counts_for_the_event_that_hit_it(self) -> None:
        for times, repeated in [((5, 15, 35), 1), ((5, 8, 15), 0), ((12, 35, 38), 2)]:
            with self.subTest(times):
                self.assertEqual(repeated, count(*(f"{time} a/1 done {times[0]}000-x" for time in times)).repeated)

    def test_one_hung_client_is_a_gap(self) -> None:
        self.assertEqual(16, count(*served("a/1", range(15))).gap)

    def test_a_client_that_reboots_or_is_cut_off_is_no_gap(self) -> None:
        rebooted = [*served("a/1", range(15)), "24 a/2 failed 24000-x", *served("a/2", range(25, 40))]
        counts = count(*rebooted, *served("cut/1", range(10)), "15 cut/1 failed 15000-x")
        self.assertEqual((1, 0), (counts.gap, counts.failed))

    def test_failures_and_overlaps(self) -> None:
        self.assertEqual(replace(CLEAN, failed=1, overlap=1), count("15 steady/1 failed 15000-x", "15 host overlap 2"))

    def test_each_way_of_doing_worse_than_the_control(self) -> None:
        for event, change, finding in [
            ("reboot", {"lost": 1}, "lost more"),
            ("partition", {"lost": 4}, "lost more"),
            ("rest", {"repeated": 1}, "repeated more"),
            ("rollout", {"repeated": 4}, "repeated more"),
            ("rest", {"failed": 1}, "failed at rest"),
            ("return", {"gap": 7}, "down longer"),
            ("return", {"beat_gap": 7}, "beat down longer"),
            ("partition", {"overlap": 1}, "ran twice"),
            ("return", {"recovered": False}, "did not recover"),
        ]:
            with self.subTest(finding):
                self.assertEqual([finding], regressions("redis", event, replace(CLEAN, **change), CLEAN))
                self.assertEqual([], regressions("redis", event, CLEAN, replace(CLEAN, **change)))


if __name__ == "__main__":
    unittest.main()
