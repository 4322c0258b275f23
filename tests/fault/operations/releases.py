"""releases.py - the programs of the last release, built from the history as tests/released builds them."""
import re
import subprocess
from pathlib import Path

from rig.servers import Failed

ROOT = Path(__file__).resolve().parents[3]
COMMITS = dict(re.findall(r"^relmq_release\((\S+) (\w+)", (ROOT / "tests/released/CMakeLists.txt").read_text(), re.M))
LAST = list(COMMITS)[-1]


def build(version: str) -> str:
    """Returns the folder of the programs."""
    folder = ROOT / "build/dev/released" / version
    done = subprocess.run([ROOT / "tests/released/build.sh", COMMITS[version], folder, "-DRELMQ_MYSQL=auto"],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise Failed(f"{version} cannot be built: {done.stdout[-500:]}")
    return str(folder / "build")
