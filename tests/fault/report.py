"""report.py - the result of a fault run as text, and as a page with a timeline.

run.json holds the same data. FOLDER/report.html is self-contained; FOLDER/timeline.svg is only the picture."""
import collections
import html
import json
import os
import time

SHOWN = 10  # messages of each kind of fault
CURVE_POINTS = 300

WIDTH, LEFT, RIGHT = 1100, 90, 20
RATES, WAITING, TRACK, GAP = 200, 110, 22, 34  # heights
COLOURS = {"written": "#888888", "orders": "#0072b2", "documents": "#d55e00", "waiting": "#009e73",
           "calls": "#cc79a7", "done": "#0072b2", "undone": "#d55e00"}
TRACK_COLOURS = {"programs": "#cc79a7", "calls": "#cc79a7", "links": "#e69f00", "database": "#009e73",
                 "broker": "#d55e00", "points": "#cc79a7",
                 "person": "#0072b2", "resizes": "#56b4e9", "members": "#cc79a7", "deploys": "#56b4e9",
                 "outages": "#e69f00", "removals": "#d55e00"}


def write(args, run, wrong, numbers):
    """Writes the reports into the folder, prints the text, and returns the exit status."""
    result = {
        "seed": args.seed,
        "nodes": args.nodes,
        "rate": args.rate,
        "date": time.strftime("%Y-%m-%d"),
        "seconds": run.now(),
        "versions": run.world.versions(),
        "unit": run.world.UNIT,
        "curves": ["written", *run.world.CURVES],
        "verdict": run.world.VERDICTS[any(wrong.values())],
        "numbers": numbers,
        "wrong": {what: len(found) for what, found in wrong.items()},
        "examples": {what: found[:SHOWN] for what, found in wrong.items() if found},
        "faults": run.faults,
        "samples": run.samples,
    }
    lines = text(result)
    picture = draw(result)
    for name, content in (
        ("run.json", json.dumps(result, indent=1, default=str)),
        ("report.txt", lines),
        ("timeline.svg", picture),
        ("report.html", page(result, lines, picture)),
    ):
        with open(os.path.join(args.folder, name), "w", encoding="utf-8") as file:
            file.write(content)
    print(f"\n{lines}\nthe page with the timeline: {os.path.join(args.folder, 'report.html')}")
    return 1 if any(result["wrong"].values()) else 0


def text(result):
    happened = [fault for fault in result["faults"] if "failed" not in fault]
    lines = [f"{n:>10}  {what}" for what, n in result["numbers"].items()]
    lines.append(f"{len(happened):>10}  faults in {result['seconds']:.0f} s,"
                 f" seed {result['seed']}, {result['nodes'] or 'no'} broker node(s):")
    kinds = collections.Counter(f"{fault['track']}: {kind(fault)}" for fault in happened)
    lines += [f"{'':>14}{n:>6}  {name}" for name, n in sorted(kinds.items())]
    for fault in result["faults"]:
        if "failed" in fault:
            lines.append(f"            not done: {fault['text']}: {fault['failed'].splitlines()[-1][:150]}")
    lines.append("")
    lines += [f"{n:>10}  {what}" for what, n in result["wrong"].items()]
    for what, found in result["examples"].items():
        lines += [f"            {what}: {example}" for example in found]
    return "\n".join(lines) + "\n"


def kind(fault):
    """The fault's name without the words that lead to its target."""
    return fault["name"].split(",")[0].removesuffix(":").removesuffix(" of")


# --- the picture


def scale(result, top, height, highest):
    """Returns a function that maps (seconds, value) to a point of the picture."""
    width = WIDTH - LEFT - RIGHT
    last = max(result["seconds"], 1)
    return lambda at, value: (LEFT + width * at / last, top + height - height * value / max(highest, 1))


def rates(samples, name):
    """(at, a second), over five seconds each, or over more in a long run."""
    step = max(5, len(samples) // CURVE_POINTS)
    points = []
    for before, now in zip(samples[::step], samples[step::step]):
        seconds = now["at"] - before["at"]
        points.append(((now["at"] + before["at"]) / 2, max(0, now[name] - before[name]) / seconds))
    return points


def most_waiting(samples):
    """(at, rows), the most of every few samples: a short backlog does not vanish."""
    step = max(1, len(samples) // CURVE_POINTS)
    groups = [samples[i : i + step] for i in range(0, len(samples), step)]
    return [(group[0]["at"], max(sample["waiting"] for sample in group)) for group in groups]


def curve(points, place, colour):
    path = " ".join(f"{x:.1f},{y:.1f}" for x, y in (place(at, value) for at, value in points))
    return f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="1.4"/>'


def label(x, y, words, anchor="start", colour="#333"):
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{colour}">{html.escape(words)}</text>'


def panel(result, top, height, title, curves):
    """A frame with its highest value at the left, and a curve for each (name, points)."""
    highest = max((value for _, points in curves for _, value in points), default=1)
    place = scale(result, top, height, highest)
    parts = [
        f'<rect x="{LEFT}" y="{top}" width="{WIDTH - LEFT - RIGHT}" height="{height}" fill="#fafafa" stroke="#ddd"/>',
        label(LEFT - 8, top + 11, f"{highest:,.0f}", "end"),
        label(LEFT - 8, top + height, "0", "end"),
        label(LEFT, top - 8, title),
    ]
    x = WIDTH - RIGHT
    for name, points in reversed(curves):
        parts.append(label(x, top - 8, name, "end", COLOURS[name]))
        x -= 9 * len(name) + 12
        parts.append(curve(points, place, COLOURS[name]))
    return parts


def tracks_of(result):
    return {track: colour for track, colour in TRACK_COLOURS.items()
            if any(fault["track"] == track for fault in result["faults"])}


def fault_tracks(result, top):
    parts = []
    for i, (track, colour) in enumerate(tracks_of(result).items()):
        y = top + i * TRACK
        place = scale(result, y, TRACK, 1)
        parts.append(label(LEFT - 8, y + 14, track, "end"))
        for fault in result["faults"]:
            if fault["track"] == track:
                x, end = place(fault["from"], 0)[0], place(fault.get("to") or result["seconds"], 0)[0]
                title = html.escape(f"{fault['from']} s: {fault['text']}")
                parts.append(
                    f'<rect x="{x:.1f}" y="{y + 3}" width="{max(1.5, end - x):.1f}" height="{TRACK - 6}"'
                    f' fill="{colour}"'
                    f' fill-opacity="0.75"><title>{title}</title></rect>'
                )
    return parts


def time_axis(result, y):
    place = scale(result, y, 0, 1)
    step = next((s for s in (10, 30, 60, 120, 300, 600) if result["seconds"] / s <= 14), 1200)
    marks = range(0, int(result["seconds"]) + 1, step)
    return [label(place(at, 0)[0], y, f"{at // 60}:{at % 60:02}", "middle") for at in marks]


def draw(result):
    samples = result["samples"]
    top = GAP
    parts = panel(
        result, top, RATES, f"{result['unit']} a second",
        [(name, rates(samples, name)) for name in result["curves"]]
    )
    top += RATES + GAP
    parts += panel(result, top, WAITING, "rows that wait", [("waiting", most_waiting(samples))])
    top += WAITING + GAP
    parts.append(label(LEFT, top - 8, "faults"))
    parts += fault_tracks(result, top)
    top += TRACK * len(tracks_of(result)) + 16
    parts += time_axis(result, top)
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {top + 10}"'
        ' font-family="sans-serif" font-size="12">\n'
        f'<rect width="{WIDTH}" height="{top + 10}" fill="white"/>\n' + "\n".join(parts) + "\n</svg>\n"
    )


def page(result, lines, picture):
    return f"""<!doctype html>
<html lang="en"><meta charset="utf-8"><title>relmq: fault run, seed {result["seed"]}</title>
<style>body {{ font: 15px sans-serif; max-width: 1100px; margin: 2em auto; color: #222 }}
pre {{ line-height: 1.4 }}</style>
<h1>{result["verdict"]}</h1>
<p>{result["date"]}, {html.escape(result["versions"])}. The pointer on a fault tells what it was.</p>
{picture}
<pre>{html.escape(lines)}</pre>
</html>
"""
