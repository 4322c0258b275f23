#!/usr/bin/python3 -B
"""report.py FILE - prints the saved results of `./dev bench peers` as a Markdown table, and draws them beside FILE.

`results` maps a relay's title to its turns. A turn maps a step's name to its figures, or to {"failed": why}.
"""

import json
import sys
from pathlib import Path
from statistics import median
from xml.sax.saxutils import escape

PIPELINED, TUNED, DEBEZIUM = "relmq, pipelined", "relmq, tuned", "Debezium engine"


def number(value):
    return f"{value:.1f}" if value < 10 else f"{value:,.0f}"


def middle(values):
    return number(median(values))


def spread(values):
    return f"{number(min(values))} to {number(max(values))}" if len(values) > 1 else "one round"


def each(values):
    return " / ".join(f"{value:,}" for value in values)


def sustained(step, commits):
    return [(f"**Sustained, {commits}:** messages a second", step, "per_s", middle),
            ("slowest and fastest round", step, "per_s", spread),
            ("CPU a message, all processes, us", step, "total_us", middle),
            ("of that, the database", step, "database_us", middle),
            ("of that, the relay", step, "own_us", middle)]


ROWS = [
    *sustained("singles", "1 row a commit"),
    *sustained("hundreds", "100 rows a commit"),
    ("**Backlog:** messages a second", "backlog", "per_s", middle),
    ("slowest and fastest round", "backlog", "per_s", spread),
    ("CPU a message, relay and servers, us", "backlog", "total_us", middle),
    ("one key: messages a second", "one_key", "per_s", middle),
    ("**Backlog, sent and deleted:** messages a second", "deleted", "per_s", middle),
    ("slowest and fastest round", "deleted", "per_s", spread),
    ("CPU a message, relay and servers, us", "deleted", "total_us", middle),
    ("**At 500/s:** median latency, ms", "steady", "median_ms", middle),
    ("p99, ms", "steady", "p99_ms", middle),
    ("CPU a message, relay and servers, us", "steady", "total_us", middle),
    ("**Servers 2 ms away:** backlog, messages a second", "far_backlog", "per_s", middle),
    ("sent and deleted: messages a second", "far_deleted", "per_s", middle),
    ("one key: messages a second", "far_one_key", "per_s", middle),
    ("at 500/s: median latency, ms", "far_steady", "median_ms", middle),
    ("**Peak resident memory,** MiB", None, "peak_mib", middle),
    ("**kill -9:** restart to next message, s", "kill", "resume_s", middle),
    ("lost, each round", "kill", "lost", each),
    ("not finished", "kill", "not finished", each),
    ("doubled", "kill", "doubled", each),
    ("reordered within a key", "kill", "reordered", each),
    ("effects missing or repeated, with relmq-consumer", "kill", "wrong_effects", each),
]
PANELS = [
    ("Sustained, 1 row a commit: messages a second", "singles", "per_s"),
    ("The same: CPU a message, all processes, us", "singles", "total_us"),
    ("Sustained, 100 rows a commit: messages a second", "hundreds", "per_s"),
    ("The same: CPU a message, all processes, us", "hundreds", "total_us"),
    ("Backlog: messages a second", "backlog", "per_s"),
    ("Median latency at 500/s, ms", "steady", "median_ms"),
    ("Backlog, servers 2 ms away: messages a second", "far_backlog", "per_s"),
    ("Median latency at 500/s, servers 2 ms away, ms", "far_steady", "median_ms"),
    ("Backlog, sent and deleted: messages a second", "deleted", "per_s"),
    ("The same: CPU a message, relay and servers, us", "deleted", "total_us"),
    ("Backlog of one key: messages a second", "one_key", "per_s"),
    ("Peak resident memory, MiB", None, "peak_mib"),
]
# Figures for which a relay does less than the others: the relays, the steps, the note.
CAVEATS = [
    ((DEBEZIUM,), ("backlog", "one_key", "far_backlog", "far_one_key"),
     "The sent rows stay in the table. Every other relay deletes them in this time."),
    ((PIPELINED, TUNED), ("one_key", "far_one_key"),
     "With ordering: pipelined, which keeps a key's order only while the broker refuses no message."),
]
PANEL_WIDTH, LABEL_WIDTH, BAR_WIDTH, LINE = 450, 140, 200, 20


def values(turns, step, name):
    """One for each round that has it. Without a step, a round's largest."""
    found = ([figures[name] for key, figures in turn.items() if step in (key, None) and name in figures]
             for turn in turns)
    return [max(some) for some in found if some]


def remarks(title, turns, step):
    if values(turns, step, "per_s"):
        yield from (note for relays, steps, note in CAVEATS if title in relays and step in steps)
    for count, figures in enumerate((turn.get(step, {}) for turn in turns), 1):
        if "failed" in figures:
            yield f"{title}, round {count}, step {step} is left out ({figures['failed']})."
        elif figures.get("written_per_s", 500) < 475:
            yield f"{title}, round {count}: the writers reached only {figures['written_per_s']:.0f} rows a second."


class Notes(list):
    def marks(self, texts):
        texts = list(texts)
        self.extend(text for text in texts if text not in self)
        return "".join(f" ({self.index(text) + 1})" for text in texts)


def cell(title, turns, step, name, show, notes):
    found = values(turns, step, name)
    failures = [turn[step]["failed"] for turn in turns if "failed" in turn.get(step, {})]
    if found or not failures:
        text = show(found) if found else "-"
    else:
        text = "not finished" if all("not finished" in why and "lost" not in why for why in failures) else "failed"
    return text + ("" if notes is None else notes.marks(remarks(title, turns, step)))


def table(results):
    """A step's notes are marked in its first row."""
    lines, notes, marked = [["Measure", *results], ["---"] + ["--:"] * len(results)], Notes(), set()
    for label, step, name, show in ROWS:
        lines.append([label] + [cell(title, turns, step, name, show, None if step in marked else notes)
                                for title, turns in results.items()])
        marked.add(step)
    return "\n".join([*(f"| {' | '.join(cells)} |" for cells in lines), "",
                      *(f"{index}. {note}" for index, note in enumerate(notes, 1))])


def panel(heading, step, name, results, notes):
    scale = BAR_WIDTH / max([value for turns in results.values() for value in values(turns, step, name)] + [1e-9])
    yield f'<text font-weight="bold">{heading}</text>'
    for line, (title, turns) in enumerate(results.items(), 1):
        y, high = line * LINE, LABEL_WIDTH
        yield f'<text y="{y}">{title}</text>'
        if found := values(turns, step, name):
            low, high = LABEL_WIDTH + min(found) * scale, LABEL_WIDTH + max(found) * scale
            yield (f'<rect x="{LABEL_WIDTH}" y="{y - 12}" width="{median(found) * scale:.1f}" height="15"'
                   f' fill="{"#3b82d6" if title.startswith("relmq") else "#b4bcc6"}"/>')
            yield f'<path d="M{low:.1f} {y - 4.5}H{high:.1f}" stroke="#222"/>'
        yield f'<text x="{high + 6:.1f}" y="{y}">{escape(cell(title, turns, step, name, middle, notes))}</text>'


def picture(results):
    pitch, notes, parts = (len(results) + 2) * LINE, Notes(), []
    for index, (heading, step, name) in enumerate(PANELS):
        parts += [f'<g transform="translate({20 + index % 2 * PANEL_WIDTH} {30 + index // 2 * pitch})">',
                  *panel(heading, step, name, results, notes), "</g>"]
    y = len(PANELS) // 2 * pitch + 4
    for text in ["On the left more is better, on the right less. A bar is the median of the rounds, and a line their"
                 " range.", *(f"({index}) {note}" for index, note in enumerate(notes, 1))]:
        parts.append(f'<text x="20" y="{(y := y + LINE)}" fill="#555">{escape(text)}</text>')
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{2 * PANEL_WIDTH + 20}" height="{y + LINE}"'
                      ' font-family="sans-serif" font-size="13" fill="#222">',
                      '<rect width="100%" height="100%" fill="#fff"/>', *parts, "</svg>\n"])


def show(saved):
    results = json.loads(saved.read_text())["results"]
    saved.with_suffix(".svg").write_text(picture(results))
    print(f"bench: the figures are in {saved}, and the picture is {saved.with_suffix('.svg')}", file=sys.stderr)
    print(table(results))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__.splitlines()[0])
    show(Path(sys.argv[1]))
