"""The qualification record: one line of JSON for each attempt at a step, oldest first."""
import dataclasses
import json
import os
import re
from pathlib import Path

FILE = Path("tests/qualification.jsonl")

PASSED, FAILED, NOT_RUN, INTERRUPTED = "passed", "failed", "not run", "interrupted"
AIDED = "aided"

FORMATS = {
    "result": f"{PASSED}|{FAILED}|{NOT_RUN}|{INTERRUPTED}",
    "date": r"\d{4}-\d\d-\d\dT\d\d:\d\dZ",
    "version": r"\d+\.\d+\.\d+",
    "commit": "[0-9a-f]{40}",
    "sha256": "[0-9a-f]{64}",
    "subject": "binary|source",
}


class QualificationError(Exception):
    """A problem that the user can correct. Its message says how."""


def replace_file(path, text):
    """A power cut or a full disk leaves the old text or the new one."""
    temporary = path.with_suffix(".new")
    try:
        with temporary.open("w") as file:
            file.write(text)
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)


@dataclasses.dataclass
class Attempt:
    step: str
    result: str
    detail: str
    date: str
    seconds: int
    version: str
    commit: str
    sha256: str
    sources: str  # The tree of src. Unlike the checksum, it stays the same across commits that leave the product alone.
    subject: str  # "source" if the step compiled the build's sources and did not run its binary.
    checkout: str  # The commit of the tests.
    host: str
    help: list
    summary: list  # What a benchmark printed.

    def __post_init__(self):
        for field in dataclasses.fields(self):
            value = getattr(self, field.name)
            has_type = isinstance(value, field.type)
            if has_type and field.type is list:
                has_type = all(isinstance(item, str) for item in value)
            if not has_type or (field.name in FORMATS and not re.fullmatch(FORMATS[field.name], value)):
                raise ValueError(f"'{field.name}' is invalid")

    @property
    def is_finished(self):
        return self.result in (PASSED, FAILED)


class Record:
    def __init__(self):
        self.attempts = []
        lines = FILE.read_bytes().splitlines() if FILE.exists() else []
        for number, line in enumerate(lines, 1):
            try:
                self.attempts.append(Attempt(**json.loads(line)))
            except (TypeError, ValueError) as error:
                raise QualificationError(
                    f"line {number} of {FILE} is damaged ({error}): restore it, or remove it to repeat its step"
                ) from error

    def save(self):
        replace_file(FILE, "".join(json.dumps(dataclasses.asdict(attempt)) + "\n" for attempt in self.attempts))

    def add(self, attempt):
        # Each resumed run would otherwise repeat the same missing needs.
        self.attempts = [old for old in self.attempts if (old.step, old.result) != (attempt.step, NOT_RUN)]
        self.attempts.append(attempt)

    def attempts_at(self, step):
        return [attempt for attempt in self.attempts if attempt.step == step]

    def latest(self, step):
        """The attempt that counts, or None. One that did not finish replaces no result."""
        return next((attempt for attempt in reversed(self.attempts_at(step)) if attempt.is_finished), None)

    def aids(self, step):
        """Why the step's pass is not an unaided one. Once sources have failed a step, each of their passes is a retry."""
        latest = self.latest(step)
        if latest is None or latest.result != PASSED:
            return []
        has_failed = any((old.result, old.sources) == (FAILED, latest.sources) for old in self.attempts_at(step))
        aids = {
            "on a retry": has_failed,
            "with help": latest.help,
            "with uncommitted changes": latest.checkout.endswith("modified"),
        }
        return [aid for aid, applies in aids.items() if applies]

    def state(self, step):
        """PASSED, AIDED, FAILED or NOT_RUN."""
        latest = self.latest(step)
        if latest is None:
            return NOT_RUN
        return AIDED if self.aids(step) else latest.result

    def totals(self, steps):
        states = [self.state(step) for step in steps]
        totals = ", ".join(f"{states.count(state)} {state}" for state in (PASSED, AIDED, FAILED, NOT_RUN))
        builds = {attempt.sha256 for attempt in map(self.latest, steps) if attempt}
        return totals if len(builds) < 2 else f"{totals}, across {len(builds)} builds"
