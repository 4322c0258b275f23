"""downloads.py - what some examples need beyond Debian's packages, installed once into the user's cache folder."""
import fcntl
import os
import shutil
import subprocess
from pathlib import Path

from examples.stage import DIE_WITH_ME, INSTALL, INSTALLED, ROOT, Failed

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache").resolve() / "relmq/examples"
DOWNLOAD_S = 1800  # the longest wait for one download
MONGODB = "8.0"


def download(what: str, *command: str | Path, env: dict[str, str] | None = None) -> None:
    """Runs an installer, which shows its own progress and errors."""
    if subprocess.run([*DIE_WITH_ME, *command], env=env, stdin=subprocess.DEVNULL, timeout=DOWNLOAD_S).returncode != 0:
        raise Failed(f"cannot get {what}: correct the error above, and run the example again")


def install_once(what: str, folder: Path, *commands: list[str | Path]) -> None:
    """Fills `folder`. An installation that was interrupted starts anew, and a running one is awaited."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if (folder / "complete").exists():
            return
        print(f"Installing {what} into {folder}.", flush=True)
        shutil.rmtree(folder, ignore_errors=True)
        for command in commands:
            download(what, *command)
        (folder / "complete").touch()


def python_for(example: Path) -> dict[str, str]:
    """The variables under which `python3` has the packages of EXAMPLE/requirements.txt."""
    download("the libraries", INSTALL, example)
    venv = INSTALLED / example.relative_to(ROOT) / "venv"
    return {"PATH": f"{venv}/bin:{os.environ['PATH']}", "PYTHONPATH": str(ROOT), "PYTHONDONTWRITEBYTECODE": "1"}


def mongod() -> Path:
    """MongoDB's server, from PATH or else from conda-forge."""
    if found := shutil.which("mongod"):
        return Path(found).absolute()
    folder = CACHE / f"mongodb-{MONGODB}"
    if not (folder / "complete").exists() and not shutil.which("micromamba"):
        raise Failed("mongod is not in PATH: install MongoDB, or install micromamba, which gets it from conda-forge")
    install_once(f"MongoDB {MONGODB} from conda-forge", folder,
                 ["micromamba", "create", "--quiet", "--yes", "--prefix", folder,
                  "--override-channels", "--channel", "conda-forge", f"mongodb={MONGODB}"])
    return folder / "bin/mongod"
