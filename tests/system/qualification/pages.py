"""What the documentation takes from the record: the page of results, marked tables and the support matrix."""
import fnmatch
import re
from pathlib import Path

from record import AIDED, FAILED, FILE, NOT_RUN, PASSED, QualificationError

FOLDER = Path("docs/test-results")
RESULTS = FOLDER / "qualification.md"
MATRIX = FOLDER / "support-matrix.md"

MARKED_TABLE = re.compile(r"^(<!-- figures: (.+) -->\n.*\n.*\n)((?:\|.*\n)+)", re.MULTILINE)
LINK = re.compile(r"\[([^]]*)\]\([^)]*\)")

# A row of the support matrix gets the first status that one of its steps has.
STATUSES = {FAILED: "Failed", NOT_RUN: "Automated", AIDED: "Aided", PASSED: "Tested"}


def outdated(record, catalog):
    """The new text of each page that differs from the record."""
    old = {page: page.read_text() for page in [Path("README.md"), *sorted(FOLDER.glob("*.md"))]}
    new = {page: with_figures(page, text, record, catalog) for page, text in old.items() if page != RESULTS}
    new[MATRIX] = with_statuses(new[MATRIX], record, catalog)
    new[RESULTS] = results_page(record, catalog)
    return {page: text for page, text in new.items() if text != old.get(page)}


def cells_of(line):
    return [cell.strip() for cell in line.split("|")[1:-1]]


def row(*cells):
    return "|" + "".join(f" {cell} |" if cell else " |" for cell in cells)


def with_figures(page, text, record, catalog):
    """A table after '<!-- figures: STEP... -->' takes the rows with the same first cell from those steps' summaries.

    Its last column names the build, with a link only if the figures are in the record.
    """
    target = RESULTS.name if page.parent == FOLDER else RESULTS

    def rewrite(table):
        steps = [step for pattern in table[2].split() for step in steps_matching(page, pattern, catalog)]
        figures = figures_of(steps, record)
        is_complete = all(record.state(step) in (PASSED, AIDED) for step in steps)
        rows = []
        for line in table[3].splitlines():
            cells = cells_of(line)
            name = LINK.sub(r"\1", cells[0])
            if name in figures:
                step, values = figures[name]
                remark = "" if record.state(step) == PASSED else f", {record.state(step)}"
                build = f"[{record.latest(step).version}]({target}){remark}"
                line = row(cells[0], *values, *cells[1 + len(values) : -1], build)
            elif is_complete:
                raise QualificationError(f"{page} has the row '{name}', which none of its steps reported")
            elif LINK.search(cells[-1]):
                line = row(*cells[:-1], LINK.sub(r"\1 (earlier run)", cells[-1]))
            if line not in rows:
                rows.append(line)
        return table[1] + "".join(f"{line}\n" for line in rows)

    return MARKED_TABLE.sub(rewrite, text)


def steps_matching(page, pattern, catalog):
    steps = fnmatch.filter(catalog, pattern)
    if not steps:
        raise QualificationError(f"{page} takes figures from '{pattern}', which is not a step")
    return steps


def figures_of(steps, record):
    """The step and the other cells of each reported row, by its first cell."""
    attempts = filter(None, map(record.latest, steps))
    rows = ((attempt.step, cells_of(line)) for attempt in attempts for line in attempt.summary if line.startswith("|"))
    return {cells[0]: (step, cells[1:]) for step, cells in rows if cells}


def with_statuses(text, record, catalog):
    steps_of = {step: [step] for step in catalog} | steps_of_classes()
    lines = text.split("\n")
    for index, line in enumerate(lines):
        cells = cells_of(line)
        if len(cells) != 4 or cells[1] not in STATUSES.values():
            continue
        states = set()
        for name in cells[2].replace("`", "").split(", "):
            if not steps_of.get(name):
                raise QualificationError(f"{MATRIX} names the test '{name}', which no step runs")
            states.update(map(record.state, steps_of[name]))
        status = next(status for state, status in STATUSES.items() if state in states)
        lines[index] = line.replace(f"| {cells[1]} |", f"| {status} |", 1)
    return "\n".join(lines)


def steps_of_classes():
    """The steps that run each test class. A shard can select a folder, a class or single methods."""
    entries = []
    for words in map(str.split, Path("tests/shards.txt").read_text().splitlines()):
        if words[:1] == ["shard"]:
            step = f"shard-{words[1]}"
        elif words[:1] == ["tests"]:
            entries += [(step, entry) for entry in words[1:]]

    steps = {}
    for file in Path("tests").glob("Trireme.*/**/*Tests.cs"):
        for name in re.findall(r"\bclass (\w+Tests)\b", file.read_text()):
            path = ".".join([*file.parts[2:-1], name, ""])
            shards = [step for step, entry in entries if path.startswith(entry) or entry.startswith(path)]
            steps.setdefault(name, []).extend(shards if file.parts[1] == "Trireme.EndToEnd" else ["projects"])
    return steps


def results_page(record, catalog):
    lines = [
        "# Qualification",
        "",
        f"[The qualification](system-tests.md#qualify-a-release) writes this page from its record, `{FILE}`.",
        "A figure on another page comes from that record only if its row links here, or if it is on the",
        "[page of conformance](conformance.md) and that step has passed below. All others were measured separately.",
        "",
    ]
    if not record.attempts:
        return "\n".join([*lines, "**No build has been qualified yet.** The record is empty.", ""])

    lines += [
        f"**Of {len(catalog)} steps: {record.totals(catalog)}.** An aided step passed only on a retry or with help.",
        "",
        "## Builds",
        "",
        "| Version | Commit | SHA-256 of the binary | Host |",
        "|---|---|---|---|",
        *dict.fromkeys(row(a.version, f"`{a.commit[:12]}`", f"`{a.sha256}`", escaped(a.host)) for a in record.attempts),
        "",
        "## Steps",
        "",
        "A step marked *source* cannot run the binary, and compiled that build's sources instead.",
        "",
        "| Step | Result | Build | Date | Minutes | Notes | Purpose |",
        "|---|---|---|---|---|---|---|",
        *(step_row(step, purpose, record) for step, purpose in catalog.items()),
    ]
    for attempt in filter(None, map(record.latest, catalog)):
        if attempt.summary:
            lines += ["", f"### {attempt.step}", "", "```text", *attempt.summary, "```"]
    return "\n".join([*lines, ""])


def step_row(step, purpose, record):
    latest = record.latest(step)
    notes = [describe(attempt) for attempt in record.attempts_at(step) if attempt is not latest]
    cells = [NOT_RUN, "", "", ""]
    if latest:
        notes = [latest.detail, *latest.help, *notes]
        result = f"{latest.result} {' and '.join(record.aids(step))}".strip()
        cells = [
            result if result == PASSED else f"**{result}**",
            build_of(latest) + (", *source*" if latest.subject == "source" else ""),
            latest.date[:10],
            f"{latest.seconds / 60:.1f}",
        ]
    return row(f"`{step}`", *cells, escaped("; ".join(filter(None, notes))), escaped(purpose))


def describe(attempt):
    reason = "" if attempt.detail in ("", attempt.result) else f": {attempt.detail}"
    result = attempt.result + (" with help" if attempt.help and attempt.result == PASSED else "")
    return f"{result} on {attempt.date[:10]} with {build_of(attempt)}{reason}"


def build_of(attempt):
    return f"{attempt.version} ({attempt.sha256[:8]})"


def escaped(text):
    return re.sub(r"[|<>{}\[\]`*]", lambda match: f"&#{ord(match[0])};", " ".join(text.split()))
