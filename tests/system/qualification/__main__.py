"""The access of tests/system/run to the record. It runs in the checkout, with the catalog on standard input."""
import re
import sys
from pathlib import Path

import pages
from record import FAILED, NOT_RUN, PASSED, Attempt, QualificationError, Record

SUMMARY_LINES = 200


def pending(record, catalog):
    """Prints the steps that have no result."""
    print(*(step for step in catalog if record.state(step) == NOT_RUN))


def last_build(record, _catalog):
    """Prints the build of the last attempt, if there is one."""
    for attempt in record.attempts[-1:]:
        print(attempt.version, attempt.commit, attempt.sha256)


def add(record, _catalog, summary_file, *pairs):
    """Takes FIELD=VALUE. 'help' can be repeated."""
    fields = [pair.split("=", 1) for pair in pairs]
    values = dict(fields)
    values["seconds"] = int(values["seconds"])
    values["help"] = [value for name, value in fields if name == "help"]
    record.add(Attempt(**values, summary=read_summary(Path(summary_file))))
    record.save()


def read_summary(file):
    """Its last lines, without colours and without the path of the checkout."""
    text = file.read_text(errors="replace") if file.exists() else ""
    text = re.sub(r"\x1b\[[0-9;]*[A-Za-z]", "", text).replace(f"{Path.cwd()}/", "")
    return [line.rstrip() for line in text.strip("\n").splitlines()][-SUMMARY_LINES:]


def helped(record, _catalog, text, *steps):
    for step in steps:
        if record.latest(step) is None:
            raise QualificationError(f"the record has no result of '{step}'")
        record.latest(step).help.append(text)
    record.save()


def verdict(record, _catalog, *steps):
    """Prints the totals, and returns the exit code of the runner."""
    states = {step: record.state(step) for step in steps}
    for step, state in states.items():
        if state != PASSED:
            print(f"{step}: {state}")
    print(record.totals(steps))
    if FAILED in states.values():
        return 1
    return 0 if set(states.values()) == {PASSED} else 3


def write_pages(record, catalog):
    for page, text in pages.outdated(record, catalog).items():
        page.write_text(text)


def check_pages(record, catalog):
    outdated = pages.outdated(record, catalog)
    for page in outdated:
        print(f"{page} differs from the record: run 'tests/system/run --write-pages'")
    return 1 if outdated else 0


def main(command, *arguments):
    commands = {each.__name__: each for each in (pending, last_build, add, helped, verdict, write_pages, check_pages)}
    catalog = {line.split()[0]: line.split("|", 1)[1].strip() for line in sys.stdin}
    try:
        return commands[command](Record(), catalog, *arguments)
    except (QualificationError, OSError) as error:
        print(f"run: {error}", file=sys.stderr)
        return 2


sys.exit(main(*sys.argv[1:]))
