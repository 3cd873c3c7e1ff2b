"""Finds what a file of Python tests depends on, besides the programs that it runs.

Usage, in the folder `tests`: python3 -m runner.inputs [EXCLUDED...]

That prints the digest of every test file, except the excluded files and folders.
"""

import hashlib
import re
import sys
from functools import cache
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
ROOT = TESTS.parent
# These folders are inputs of the tests that mention them.
FOLDERS = ("deploy", ".github")
_IMPORT = re.compile(r'^ *(?:from ([\w.]+) )?import (\([^)]*\)|.*)|"(harness\.\w+)"', re.M)
_PAGE_NAME = re.compile(r'"(?:\.\./)?([\w/-]+\.md|[a-z]+/[\w-]+)"|\bPages?\("([\w-]+)"')
_CODE = re.compile(r"^ *```(?s:.*?)^ *```$|^ {4}.*", re.M)


def all_test_files() -> list[Path]:
    return sorted(TESTS.glob("*/test_*.py"))


def code_of(page: str) -> str:
    """The fenced and indented blocks in the text of a page."""
    return "\n".join(_CODE.findall(page))


@cache
def _imports(source: Path) -> set[Path]:
    modules = []
    for package, names, quoted in _IMPORT.findall(source.read_text()):
        if package.startswith("."):
            package = source.parent.name + package
        modules += [package, quoted, *(f"{package}.{name}" for name in re.findall(r"[\w.]+", names))]
    files = (TESTS / f"{module.strip('.').replace('.', '/')}.py" for module in modules)
    return {file for file in files if file.is_file()}


def with_imports(*sources: Path) -> set[Path]:
    found, waiting = set(), set(sources)
    while waiting:
        found.add(source := waiting.pop())
        waiting |= _imports(source) - found
    return found


@cache
def _all_pages() -> list[Path]:
    return [*ROOT.glob("docs/**/*.md"), *ROOT.glob("*/README.md"), *ROOT.glob("README.md")]


@cache
def pages_named(source: Path) -> dict[Path, bool]:
    """The pages that a source names, and whether it reads their whole text instead of their code blocks."""
    pages: dict[Path, bool] = {}
    # This module names all pages, but reads only those that its callers ask for.
    if source == TESTS / "harness" / "manual.py":
        return pages
    for line in source.read_text().splitlines():
        for groups in _PAGE_NAME.findall(line):
            name = "".join(groups).removesuffix(".md") + ".md"
            matching = [page for page in _all_pages() if str(page).endswith(f"/{name}")]
            for page in [ROOT / name] if ROOT / name in matching else matching:
                pages[page] = pages.get(page, False) or "read_text" in line
    return pages


@cache
def _digest_of_files(path: Path) -> str:
    files = sorted(file for file in [path, *path.rglob("*")] if file.is_file() and file.suffix != ".md")
    parts = [(str(it.relative_to(ROOT)), it.stat().st_mode & 0o100, it.read_bytes()) for it in files]
    return hashlib.sha256(repr(parts).encode()).hexdigest()


@cache
def _digest_of_source(source: Path) -> str:
    text = source.read_text()
    folders = [ROOT / name for name in FOLDERS if re.search(rf'{name}["/]', text)]
    parts = [_digest_of_files(path) for path in (source, *folders)]
    for page, is_whole in sorted(pages_named(source).items()):
        parts.append(page.read_text() if is_whole else code_of(page.read_text()))
    return hashlib.sha256(repr(parts).encode()).hexdigest()


def digest(test: Path) -> str:
    """Covers the file, the fixtures, scripts and packages beside it, and all that these import or name."""
    beside = [file for file in test.parent.glob("*.py") if not file.name.startswith("test_")]
    beside += [file for package in test.parent.glob("*/__init__.py") for file in package.parent.glob("*.py")]
    sources = sorted(with_imports(test, *beside, *TESTS.glob("conftest.py")))
    return hashlib.sha256("".join(map(_digest_of_source, sources)).encode()).hexdigest()


if __name__ == "__main__":
    for file in all_test_files():
        if not any(file.is_relative_to(TESTS / excluded) for excluded in sys.argv[1:]):
            print(file.relative_to(TESTS), digest(file))
