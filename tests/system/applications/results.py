"""Records results as JSON lines, and compares the defaults with the control.

results.py delivered RUN                                    fails while an acknowledged item is missing
results.py record RUN RESULTS BUILD APPLICATION MODE
results.py compare RESULTS BUILD APPLICATION EVENT          fails if the defaults did worse
results.py table RESULTS PAGE APPLICATIONS EVENTS           replaces the page's table
"""

import json
import re
import sys
from dataclasses import asdict
from pathlib import Path
from typing import NamedTuple

from ledger import Counts, Ledger

FAULTS = ("partition", "power-cut", "return")
# Each of the three clients has one item in flight. Whether a broken connection hits it is chance.
IN_FLIGHT = 3
MARKER = "<!-- results -->\n"


class Key(NamedTuple):
    build: str
    application: str
    event: str
    mode: str


def is_clearly_longer(gap: float, control: float) -> bool:
    return gap > control * 1.25 + 5


def regressions(application: str, event: str, defaults: Counts, control: Counts) -> list[str]:
    # A Celery worker that stops drops the task that Redis is just sending it: celery/kombu#1733.
    stops_celery_workers = application == "celery" and event != "rest"
    lost_by_chance = IN_FLIGHT if event in FAULTS or stops_celery_workers else 0
    repeated_by_chance = 0 if event == "rest" else IN_FLIGHT
    findings = {
        "did not recover": not defaults.recovered,
        "lost more": defaults.lost > control.lost + lost_by_chance,
        "repeated more": defaults.repeated > control.repeated + repeated_by_chance,
        "failed at rest": event == "rest" and defaults.failed > control.failed,
        "down longer": is_clearly_longer(defaults.gap, control.gap),
        "beat down longer": is_clearly_longer(defaults.beat_gap, control.beat_gap),
        # Kubernetes starts a pod of a rolling update while the old one is still terminating.
        "ran twice": defaults.overlap > control.overlap + (0 if event in FAULTS else 2),
    }
    return [finding for finding, holds in findings.items() if holds]


def load(file: str) -> dict[Key, Counts]:
    rows = map(json.loads, Path(file).read_text().splitlines())
    return {Key(*(row[field] for field in Key._fields)): Counts(**row["counts"]) for row in rows}


def delivered(run: str) -> None:
    ledger = Ledger(Path(run))
    if missing := sum(ledger.count(event).lost for event in ledger.events):
        sys.exit(f"{missing} acknowledged items are missing")


def record(run: str, file: str, build: str, application: str, mode: str) -> None:
    ledger = Ledger(Path(run))
    with open(file, "a") as results:
        for event in ledger.events:
            counts = ledger.count(event)
            row = Key(build, application, event.name, mode)._asdict()
            print(json.dumps(row | {"seconds": round(event.end - event.start), "counts": asdict(counts)}), file=results)
            print(f"{event.name}: {counts}")


def compare(file: str, build: str, application: str, event: str) -> None:
    results = load(file)
    defaults, control = (results.get(Key(build, application, event, mode)) for mode in ("defaults", "control"))
    if defaults is None or control is None:
        sys.exit("a mode has no result")
    if found := regressions(application, event, defaults, control):
        sys.exit(f"{', '.join(found)}\ndefaults: {defaults}\ncontrol:  {control}")


def table_row(key: Key, defaults: Counts, control: Counts) -> str:
    def both(field: str) -> str:
        return f"{getattr(defaults, field):.0f} / {getattr(control, field):.0f}"

    notes = [f"**{finding}**" for finding in regressions(key.application, key.event, defaults, control)]
    if not control.recovered:
        notes.append("the control did not recover")
    if defaults.beat_gap or control.beat_gap:
        notes.append(f"beat's gap {both('beat_gap')} s")
    if defaults.overlap or control.overlap:
        notes.append(f"two copies for {both('overlap')} s")
    figures = map(both, ("acknowledged", "lost", "repeated", "failed", "gap"))
    return f"| {' | '.join([key.application, key.event, *figures, '; '.join(notes)])} |"


def table(file: str, page: str, applications: str, events: str) -> None:
    results = load(file)
    # Both sides of a row come from one build: the last that has both.
    pairs = {
        (key.application, key.event): key
        for key in results
        if key.mode == "defaults" and key._replace(mode="control") in results
    }
    rows = ["| Application | Event | Acknowledged | Lost | Repeated | Failed | Longest gap (s) | Notes |", "|---" * 8 + "|"]
    coverage = ["| Application | Build | Not run in both modes |", "|---" * 3 + "|"]
    for application in applications.split():
        keys = [pairs[application, event] for event in events.split() if (application, event) in pairs]
        rows += [table_row(key, results[key], results[key._replace(mode="control")]) for key in keys]
        builds = ", ".join(sorted({re.sub(r"\+\S+", "", key.build) for key in keys}))
        missing = ", ".join(event for event in events.split() if (application, event) not in pairs)
        coverage.append(f"| {application} | {builds} | {missing if keys else 'every event'} |")
    before, _, after = Path(page).read_text().split(MARKER)
    Path(page).write_text(MARKER.join([before, "\n".join(["", *rows, "", *coverage, "", ""]), after]))


if __name__ == "__main__":
    {"delivered": delivered, "record": record, "compare": compare, "table": table}[sys.argv[1]](*sys.argv[2:])
