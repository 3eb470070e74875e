"""Build both archives, and run the wheel outside the checkout.  `make release-check` runs this."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import tomllib
import venv
from pathlib import Path

from index_page import index_page

ROOT = Path(__file__).resolve().parents[2]
README = (ROOT / "README.md").read_text(encoding="utf-8")
GUIDE = (ROOT / "docs" / "guides" / "methods.md").read_text(encoding="utf-8")  # it tries each job on the template
LEMMA = (ROOT / "examples" / "false_lemma.md").read_text(encoding="utf-8")  # the README links to it
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
COMMAND = re.compile(r"(?:^    |^\$ |\| `)(verify-rates [^`\n]*)", re.MULTILINE)
PROGRAM = re.compile(r"^```python\n(.*?)^```", re.MULTILINE | re.DOTALL)
RELEASED = re.compile(r"^## (\S+) \(\d{4}-\d\d-\d\d\)$", re.MULTILINE)  # a heading of the changelog with its date


def objection(version: str, changelog: str) -> str:
    """Why this version cannot be released; empty if it can."""
    if version in RELEASED.findall(changelog):
        return f"{version} is released already; give this release a version of its own."
    if f"## {version} (not yet released)" not in changelog.splitlines():
        return f"The changelog needs the heading '## {version} (not yet released)'."
    return ""


def built(folder: Path) -> list[Path]:
    """The source archive of the last commit, and the wheel that is built from that archive."""
    subprocess.run(["git", "clone", "--quiet", ROOT, folder / "clone"], check=True)
    readme = folder / "clone" / "README.md"
    repository = PROJECT.get("urls", {}).get("Repository")
    readme.write_text(index_page(readme.read_text(encoding="utf-8"), repository, PROJECT["version"]), encoding="utf-8")
    subprocess.run([sys.executable, "-m", "build", "--outdir", folder / "dist", folder / "clone"], check=True)
    return sorted((folder / "dist").iterdir())


def try_out(archive: Path, folder: Path) -> None:
    """Raises CalledProcessError if an example fails."""
    venv.create(folder / "venv", with_pip=True)
    programs = folder / "venv" / "bin"
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    environment["XDG_CACHE_HOME"] = str(folder / "cache")

    def run(program: str, *arguments: str) -> None:
        print(f"{archive.name}: {shlex.join([program, *arguments])}", flush=True)
        subprocess.run([programs / program, *arguments], cwd=folder, env=environment, check=True)

    run("pip", "install", "--quiet", "--constraint", str(ROOT / "constraints.txt"), str(archive))
    run("python", "-c", f"import verify_rates; assert verify_rates.__version__ == {json.dumps(PROJECT['version'])}")
    for name, pages in {"readme.py": README + LEMMA, "guide.py": GUIDE}.items():
        (folder / name).write_text("\n".join(PROGRAM.findall(pages)), encoding="utf-8")
        run("python", name)
    shutil.copy(ROOT / "tests" / "support" / "training_loop.py", folder / "train.py")
    for command in COMMAND.findall(README + GUIDE):
        if "examples/" not in command:  # that folder is not installed
            run(*shlex.split(command, comments=True))


def main() -> int:
    if subprocess.check_output(["git", "status", "--porcelain"], cwd=ROOT):
        print("The archives are built from the last commit; commit or remove your changes first.", file=sys.stderr)
        return 1
    with tempfile.TemporaryDirectory() as building, tempfile.TemporaryDirectory() as empty:
        try:
            (wheel,) = (archive for archive in built(Path(building)) if archive.suffix == ".whl")
            try_out(wheel, Path(empty))
        except subprocess.CalledProcessError as failure:
            print(f"This command failed: {shlex.join(map(str, failure.cmd))}", file=sys.stderr)
            return 1
        if reason := objection(PROJECT["version"], (ROOT / "docs" / "changelog.md").read_text(encoding="utf-8")):
            print(f"The archives work, but are not kept. {reason}")
            return 0
        shutil.copytree(Path(building, "dist"), ROOT / "dist", dirs_exist_ok=True)
    print(f"The archives of {PROJECT['version']} work, and are in dist/.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
