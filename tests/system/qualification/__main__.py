"""The access of tests/system/run to the record. It runs in the checkout, with the catalog on standard input."""
import re
import sys
from pathlib import Path

import pages
from record import FAILED, FILE, NOT_RUN, PASSED, Attempt, QualificationError, Record, replace_file

SUMMARY_LINES = 200


def pending(record, catalog):
    """Prints the steps that have no result."""
    print(*(step for step in catalog if record.state(step) == NOT_RUN))


def last_build(record, _catalog):
    """Prints the build of the last attempt, if there is one."""
    for attempt in record.attempts[-1:]:
        print(attempt.version, attempt.commit, attempt.sha256)


def check_build(record, _catalog, version, sha256, *steps):
    """Refuses a build that would get credit for the results of another. It is about to run the steps."""
    for attempt in record.attempts:
        if release_of(attempt.version) != release_of(version):
            raise QualificationError(f"the record is that of {attempt.version}: delete {FILE} to qualify {version}")
    if not steps and all(attempt.sha256 != sha256 for attempt in record.attempts):
        raise QualificationError(f"every step has a result of another build: name those to repeat with {version}")


def release_of(version):
    return version.split(".")[:2]


def add(record, _catalog, summary_file, *pairs):
    """Takes FIELD=VALUE. 'help' can be repeated."""
    fields = [pair.split("=", 1) for pair in pairs]
    values = dict(fields)
    values["seconds"] = int(values["seconds"])
    values["help"] = [value for name, value in fields if name == "help"]
    record.add(Attempt(**values, summary=read_summary(Path(summary_file))))
    record.save()


def read_summary(file):
    """Its last lines, without colours. The record is published, so absolute paths are left out."""
    text = file.read_text(errors="replace") if file.exists() else ""
    text = re.sub(r"\x1b\[[0-9;]*[A-Za-z]", "", text).replace(f"{Path.cwd()}/", "")
    text = re.sub(r"(?<![\w.)%])/[^\W\d]\S*", "PATH", text)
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
        replace_file(page, text)


def check_pages(record, catalog):
    outdated = pages.outdated(record, catalog)
    for page in outdated:
        print(f"{page} differs from the record: run 'tests/system/run --write-pages'")
    return 1 if outdated else 0


def main(command, *arguments):
    functions = (pending, last_build, check_build, add, helped, verdict, write_pages, check_pages)
    commands = {function.__name__: function for function in functions}
    catalog = {line.split()[0]: line.split("|", 1)[1].strip() for line in sys.stdin}
    try:
        return commands[command](Record(), catalog, *arguments)
    except (QualificationError, OSError) as error:
        print(f"run: {error}", file=sys.stderr)
        return 2


sys.exit(main(*sys.argv[1:]))
