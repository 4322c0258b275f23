#!/usr/bin/env python3
"""run.py - checks the models of this folder, and that a missing rule is noticed.

usage: run.py [--quick] [--list] [--trace] [NAME...]

Each check is one entry of checks.py: a model, its size, its hazards and the expected result. Either every promise holds
in every order of steps, or a rule is left out and a named promise breaks. NAME chooses the checks whose name contains
NAME; --quick chooses those that take seconds; --trace shows the shortest path to the broken promise. Needs spin and a C
compiler."""
import os
import re
import resource
import shutil
import subprocess
import sys
import time

sys.dont_write_bytecode = True
from checks import CHECKS, QUICK  # noqa: E402

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
BUILD = os.environ.get("RELMQ_MODEL_DIR", os.path.join(ROOT, "build", "model"))
MODELS = ("publisher", "consumer", "marks", "external", "calls", "once_per", "returns", "partitions", "broker", "saga")
MEMORY_MB = 1500
COMPILE = ["-w", "-O2", "-DSAFETY", "-DCOLLAPSE", "-DVECTORSZ=1024", f"-DMEMLIM={MEMORY_MB}"]


def read(name):
    with open(os.path.join(HERE, name), encoding="utf-8") as f:
        return f.read()


def files(model):
    """The model's file, and those that it includes."""
    return [model + ".pml", *re.findall(r'^#include "(.+)"', read(model + ".pml"), re.MULTILINE)]


def source(model):
    return "".join(read(name) for name in files(model))


# --- the functions that a model speaks of --------------------------------------------------------


def missing_functions(name):
    """Finds the references file:function whose function is not in that file."""
    missing = []
    named = sorted(set(re.findall(r"\b([a-z]+(?:/[a-z_]+)+\.c):(\w+)", read(name))))
    for path, function in named:
        try:
            with open(os.path.join(ROOT, path), encoding="utf-8") as f:
                there = re.search(rf"^\w.*\b{function}\(", f.read(), re.MULTILINE)
        except FileNotFoundError:
            there = None
        if not there:
            missing.append(f"{name} speaks of {path}:{function}, which is not there")
    return missing if named else [f"{name} names no function"]


# --- running a model -----------------------------------------------------------------------------


def compiled(model, *more):
    """The checker of a model, made anew when the model or this file has changed."""
    folder = os.path.join(BUILD, model + "".join(more))
    program = os.path.join(folder, "pan")
    sources = [os.path.join(HERE, name) for name in (*files(model), "run.py")]
    if os.path.exists(program) and all(os.path.getmtime(s) < os.path.getmtime(program) for s in sources):
        return program
    os.makedirs(folder, exist_ok=True)
    for command in (["spin", "-a", sources[0]], [os.environ.get("CC", "cc"), *COMPILE, *more, "-o", "pan", "pan.c"]):
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        if done.returncode != 0 or "rror" in done.stdout:
            sys.exit(f"model: {' '.join(command[:2])} failed:\n{done.stdout}{done.stderr}")
    return program


def numbers(model, check):
    """Turns the names in a check into the numbers that the model defines."""
    defined = {name: int(value) for name, value in re.findall(r"^#define (\w+) (\d+)\b", source(model), re.MULTILINE)}
    values = {key: str(value) for key, value in check["size"].items()}
    values["HAZARDS"] = str(sum(defined[h] for h in check["hazards"].split()))
    values["PROMISES"] = str(sum(defined[p] for p in check["promises"].split()))
    values["MUTATION"] = str(defined[check["without"]] if check["without"] else 0)
    return values


def explore(program, values, *options):
    done = subprocess.run([program, "-m100000", "-w22", *options], cwd=os.path.dirname(program), text=True,
                          env={**os.environ, **values}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    return done.stdout


def outcome(said):
    """'' when all was seen and nothing broke, the name of the promise that broke, or what else went wrong."""
    broken = re.search(r"assertion violated \( !\((\w+)\)", said)
    if broken:
        return broken.group(1).upper()
    if re.search(r"errors: 0$", said, re.MULTILINE) and not re.search(r"not completed|too small|out of memory", said):
        return ""
    return "no answer: " + (re.search(r"^(?:pan|error).*", said, re.MULTILINE) or ["it ended without one"])[0]


def trace(model, values):
    program = compiled(model, "-DREACH")
    explore(program, values, "-i")
    steps = explore(program, values, "-r", model + ".pml.trail", "-n")
    return re.split(r"^(?:pan|spin):", steps, maxsplit=1, flags=re.MULTILINE)[0].rstrip()


# --- the table -----------------------------------------------------------------------------------


def run(check, with_trace):
    """Runs a check. Returns the problems as lines, or no line if the result is the expected one."""
    model = check["model"]
    values = numbers(model, check)
    got = outcome(explore(compiled(model), values))
    wanted = check["promises"] if check["without"] else ""
    if got and (with_trace or got != wanted) and " " not in got:
        print("\n".join(f"[----]   {line}" for line in trace(model, values).splitlines()))
    if got == wanted:
        return []
    if not got:
        return [f"{wanted} still holds without the rule: the model does not see what it is for"]
    return [f"{got} does not hold" if " " not in got else got]


def tell(name, wrong, began):
    for line in wrong:
        print(f"[----] {line}")
    print(f"[{'FAIL' if wrong else 'PASS'}] model::{name}: ({time.monotonic() - began:.2f}s)", flush=True)
    return bool(wrong)


def main(words):
    options = {w for w in words if w.startswith("-")}
    names = [w for w in words if not w.startswith("-")]
    if options - {"--quick", "--list", "--trace"}:
        sys.exit(__doc__)
    if not shutil.which("spin"):
        sys.exit("model: spin is not installed: ./dev model does that")
    chosen = {name: check for name, check in CHECKS.items()
              if (not names or any(n in name for n in names)) and ("--quick" not in options or name in QUICK)}
    if not chosen:
        sys.exit(f"model: no check has {' or '.join(names)} in its name; --list names them")
    if "--list" in options:
        print("\n".join(f"{name:36} {check['about']}" for name, check in chosen.items()))
        return 0
    failed = 0
    for model in MODELS:
        missing = [line for name in files(model) for line in missing_functions(name)]
        failed += tell(f"functions_of_{model}", missing, time.monotonic())
    failed += tell("functions_of_readme", missing_functions("README.md"), time.monotonic())
    for name, check in chosen.items():
        began = time.monotonic()
        failed += tell(name, run(check, "--trace" in options), began)
    count = len(chosen) + len(MODELS) + 1
    spent = resource.getrusage(resource.RUSAGE_CHILDREN)
    print(f"[----] {spent.ru_utime + spent.ru_stime:.0f} s of processor time, {spent.ru_maxrss // 1024} MiB at most")
    print(f"[====] Synthesis: Tested: {count} | Passing: {count - failed} | Failing: {failed} | Crashing: 0")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
