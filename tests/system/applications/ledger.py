"""Counts the work of one run, from three files in its directory.

ledger  TIME SOURCE acknowledged|failed|done|overlap ITEM
events  NAME START END FAULTY-NODE recovered|stuck
stored  ITEM, once for each copy that a database has after the run

An item's name starts with the millisecond at which it should be done, and it belongs to the event of that time.
Celery's beat names its own items 'beat-ID'.
"""

from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path


@dataclass(frozen=True)
class Entry:
    time: float
    source: str
    kind: str
    item: str

    @property
    def node(self) -> str:
        return self.source.split("/")[0]


@dataclass(frozen=True)
class Event:
    name: str
    start: float
    end: float
    faulty_node: str
    recovered: bool

    def __contains__(self, time: float) -> bool:
        return self.start <= time < self.end

    def longest_gap(self, times: list[float]) -> float:
        """Only the part of a gap that lies within the event counts."""
        gaps = [min(later, self.end) - max(earlier, self.start) for earlier, later in pairwise(sorted(times))]
        return round(max([0, *gaps]), 1)


@dataclass(frozen=True)
class Counts:
    acknowledged: int
    lost: int
    repeated: int
    failed: int
    gap: float
    beat_gap: float
    overlap: int
    recovered: bool


def read_rows(file: Path) -> list[list[str]]:
    # The last line may still be incomplete.
    return [line.split() for line in file.read_text().split("\n")[:-1]]


def is_tick(item: str) -> bool:
    return item.startswith("beat-")


class Ledger:
    def __init__(self, directory: Path) -> None:
        self.entries = [Entry(float(time), *rest) for time, *rest in read_rows(directory / "ledger")]
        self.events = [
            Event(name, float(start), float(end), node, outcome == "recovered")
            for name, start, end, node, outcome in read_rows(directory / "events")
        ]
        self.copies = Counter((directory / "stored").read_text().split())
        self.copies.update(entry.item for entry in self.of_kind("done"))
        self.first_done = {entry.item: entry.time for entry in reversed(self.of_kind("done"))}

    def of_kind(self, *kinds: str) -> list[Entry]:
        return [entry for entry in self.entries if entry.kind in kinds]

    def due(self, item: str) -> float:
        return self.first_done[item] if is_tick(item) else int(item.split("-")[0]) / 1000

    def repeats(self) -> list[float]:
        """For each extra copy, the time of the copy before it: what happened to that one caused the repeat."""
        times: list[float] = []
        last_event = self.events[-1]
        for item, copies in self.copies.items():
            if copies > 1:
                repeated_again = [entry.time for entry in self.of_kind("done") if entry.item == item][1:-1]
                times += [self.due(item)] * (copies - 1 - len(repeated_again))
                times += [time if time < last_event.end else last_event.start for time in repeated_again]
        return times

    def attempts_by_client(self, event: Event) -> list[list[Entry]]:
        """Leaves out the faulty node, and what a client tried while its own node was still starting."""
        clients: defaultdict[str, list[Entry]] = defaultdict(list)
        for entry in self.of_kind("acknowledged", "failed"):
            has_started = entry.source in clients or entry.kind == "acknowledged"
            if has_started and entry.node != event.faulty_node:
                clients[entry.source].append(entry)
        return list(clients.values())

    def submission_gap(self, event: Event) -> float:
        clients = self.attempts_by_client(event)
        newest = {attempts[0].node: attempts for attempts in clients}
        timelines = []
        for attempts in clients:
            # A client that has no successor is still waiting. Any other ended with its node.
            last = event.end if newest[attempts[0].node] is attempts else attempts[-1].time
            timelines.append([entry.time for entry in attempts if entry.kind == "acknowledged"] + [last])
        # An outage can outlast each single client while the nodes reboot.
        timelines.append([event.start, *(entry.time for entry in self.of_kind("acknowledged")), event.end])
        return max(map(event.longest_gap, timelines))

    def delivery_gap(self, event: Event, of_ticks: bool) -> float:
        times = [time for item, time in self.first_done.items() if is_tick(item) == of_ticks]
        return event.longest_gap([event.start, *times, event.end]) if times else 0

    def count(self, event: Event) -> Counts:
        acknowledged = [entry.item for entry in self.of_kind("acknowledged") if self.due(entry.item) in event]
        attempts = [entry for client in self.attempts_by_client(event) for entry in client if entry.time in event]
        return Counts(
            acknowledged=len(acknowledged),
            lost=sum(item not in self.copies for item in acknowledged),
            repeated=sum(time in event for time in self.repeats()),
            failed=sum(entry.kind == "failed" for entry in attempts),
            gap=max(self.submission_gap(event), self.delivery_gap(event, of_ticks=False)),
            beat_gap=self.delivery_gap(event, of_ticks=True),
            overlap=sum(entry.time in event for entry in self.of_kind("overlap")),
            recovered=event.recovered,
        )
