"""The results as a Markdown table and as a picture. `results` maps a relay's title to the figures of its turns."""

from statistics import median


def number(value):
    return f"{value:.1f}" if value < 10 else f"{value:,.0f}"


def middle(values):
    return number(median(values))


def spread(values):
    return f"{number(min(values))} to {number(max(values))}"


def each(values):
    return " / ".join(f"{value:,}" for value in values)


ROWS = [
    ("backlog: rows a second", "rows_per_s", middle),
    ("slowest and fastest round", "rows_per_s", spread),
    ("CPU a message: relay, us", "own_us", middle),
    ("database, us", "database_us", middle),
    ("broker, us", "broker_us", middle),
    ("at 500/s: median latency, ms", "median_ms", middle),
    ("p99, ms", "p99_ms", middle),
    ("CPU a message, relay and servers, us", "steady_us", middle),
    ("rows written a second", "written_per_s", middle),
    ("lost without any failure, each round", "steady_lost", each),
    ("peak resident memory, MiB", "peak_mib", middle),
    ("start to first message, s", "start_s", middle),
    ("kill -9: restart to next message, s", "resume_s", middle),
    ("lost, each round", "lost", each),
    ("doubled", "doubled", each),
    ("reordered within a key", "reordered", each),
    ("effects missing or repeated, with relmq-consumer", "wrong_effects", each),
]
PANELS = [
    ("Rows a second (more is better)", "rows_per_s"),
    ("CPU a message, relay and servers, us", "total_us"),
    ("Median latency at 500/s, ms", "median_ms"),
    ("99th percentile at 500/s, ms", "p99_ms"),
    ("Peak resident memory, MiB", "peak_mib"),
    ("Pause after kill -9, s", "resume_s"),
]
PANEL_WIDTH, LABEL_WIDTH, BAR_WIDTH, LINE = 440, 140, 220, 22


def table(results):
    lines = [["Measure", *results], ["---"] + ["--:"] * len(results)]
    lines += [[label] + [show([turn[name] for turn in turns]) for turns in results.values()]
              for label, name, show in ROWS]
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)


def panel(heading, name, results):
    scale = BAR_WIDTH / max(turn[name] for turns in results.values() for turn in turns)
    yield f'<text font-weight="bold">{heading}</text>'
    for line, (title, turns) in enumerate(results.items(), 1):
        values, y = [turn[name] for turn in turns], line * LINE
        low, high = LABEL_WIDTH + min(values) * scale, LABEL_WIDTH + max(values) * scale
        yield f'<text y="{y}">{title}</text>'
        yield (f'<rect x="{LABEL_WIDTH}" y="{y - 12}" width="{median(values) * scale:.1f}" height="15"'
               f' fill="{"#3b82d6" if title.startswith("relmq") else "#b4bcc6"}"/>')
        yield f'<path d="M{low:.1f} {y - 4.5}H{high:.1f}" stroke="#222"/>'
        yield f'<text x="{high + 6:.1f}" y="{y}">{middle(values)}</text>'


def picture(results):
    step = (len(results) + 2) * LINE
    height = len(PANELS) // 2 * step + 40
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{2 * PANEL_WIDTH + 20}" height="{height}"'
             ' font-family="sans-serif" font-size="13" fill="#222">', '<rect width="100%" height="100%" fill="#fff"/>']
    for index, (heading, name) in enumerate(PANELS):
        parts += [f'<g transform="translate({20 + index % 2 * PANEL_WIDTH} {30 + index // 2 * step})">',
                  *panel(heading, name, results), "</g>"]
    parts.append(f'<text x="20" y="{height - 16}" fill="#555">A bar is the median of the rounds, and a line their'
                 ' range. Less is better, except for rows a second.</text>')
    return "\n".join([*parts, "</svg>\n"])
