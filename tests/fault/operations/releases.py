"""releases.py - the programs of the released versions, built from the history as tests/released builds them."""
import re
import subprocess
from pathlib import Path

from operations.configs import Config
from rig.servers import Failed

ROOT = Path(__file__).resolve().parents[3]
COMMITS = dict(re.findall(r"^relmq_release\((\S+) (\w+)", (ROOT / "tests/released/CMakeLists.txt").read_text(), re.M))
NEED_A_BROKER = ("0.1.0", "0.2.0", "0.3.0")


def build(version: str, has_fail_points: bool = False) -> str:
    """Returns the folder of the programs."""
    folder = ROOT / "build/dev/released" / (version + "-fail-points" * has_fail_points)
    options = ["-DRELMQ_MYSQL=auto", *["-DRELMQ_FAIL_POINTS=ON"] * has_fail_points]
    done = subprocess.run([ROOT / "tests/released/build.sh", COMMITS[version], folder, *options],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise Failed(f"{version} cannot be built: {done.stdout[-500:]}")
    return str(folder / "build")


def with_defaults_of(version: str, config: Config) -> Config:
    """The configuration with the defaults that this release recommends; "" is today. The key came with 0.5.0."""
    if not version:
        return config
    others = {key: value for key, value in config.items() if key != "defaults"}
    return others | {"defaults": version[:3]} if version >= "0.5.0" else others


def remove_monitoring(config: Config) -> None:
    """0.1.0 has no keys for it."""
    del config["alerts"], config["serve"], config["consumer"]["report_interval"], config["rabbitmq"]["management_url"]
