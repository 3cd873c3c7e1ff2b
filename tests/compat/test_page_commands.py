"""Every command in the manual exists, and a test names each one that a page shows in a code block."""

import ast
import re

from harness import manual, surface
from harness.demo import REPOSITORY

# A test that imports one of these takes its commands from the pages.
READERS = re.compile(r"import .*\b(Page|Pages|Terminal|commands)\b|^class Page\b|manual\.Terminal", re.M)


def strings_of_page_tests():
    """The string constants of the tests that run commands of pages, and the pages that they run whole."""
    strings, whole_pages = set(), set()
    for path in REPOSITORY.glob("tests/*/*.py"):
        source = path.read_text()
        if not READERS.search(source):
            continue
        page_of_module = set(re.findall(r'^PAGE = "(.+)"', source, re.M))
        for definition in ast.parse(source).body:
            constants = [node.value for node in ast.walk(definition) if isinstance(node, ast.Constant)]
            found = {constant for constant in constants if isinstance(constant, str)}
            strings |= found
            if ".run_all(" in ast.unparse(definition):
                whole_pages |= {page for page in found if page.endswith(".md")} or page_of_module
    return strings, whole_pages


def pasted_commands():
    """The tests of the rclone recipes name whole code blocks by their beginnings."""
    source = (REPOSITORY / "tests/console/test_rclone_recipes.py").read_text()
    beginnings = tuple(re.findall(r'\.paste\("(.+?)"\)', source))
    blocks = [code for code in manual.code_blocks("docs/users/mount.md", "") if code.startswith(beginnings)]
    return {line for code in blocks for line in re.sub(r"\\\n\s*", "", code).splitlines()}


def test_every_command_in_a_code_block_is_named_by_a_test():
    """An early warning. The suite `coverage` checks that the tests really run these commands."""
    strings, whole_pages = strings_of_page_tests()
    strings |= pasted_commands()
    beginnings = tuple(f"{string} " for string in strings if re.search(r" .* | .*-", string))
    left = [
        f"{page}: {command}"
        for page in manual.pages()
        if page not in whole_pages
        for command in manual.commands(page)
        if not manual.is_not_run(command)
        and not {command, command.removeprefix("mucuractl ")} & strings
        and not command.startswith(beginnings)
    ]
    assert not left, "\n".join(["no test names these commands:", *left])


def test_every_exception_is_still_needed():
    shown = [command for page in manual.pages() for command in manual.commands(page)]
    assert all(any(beginning in command for command in shown) for beginning in manual.NOT_RUN)


def test_every_command_and_flag_in_running_text_exists():
    names = surface.of_programs()
    second_names = {
        "mucuractl jobs": "mucuractl work",
        "mucuractl site resyncs": "mucuractl site returns",
        "mucuractl rotate ca": "mucuractl rotate authority",
        "mucuractl plan erasure-code": "mucuractl plan profile",
        "mucura-chaos wan": "mucura-chaos line",
    }
    assert {f"alias {name}" for name in second_names} == {name for name in names if name.startswith("alias ")}
    groups = {
        name.removeprefix("command ").rpartition(" ")[0] for name in names if name.startswith("command ")
    }
    wrong = []
    for page in manual.pages():
        # `mucura data key` begins the labels of encrypted keys.
        text = (REPOSITORY / page).read_text().replace("`mucura data key", "")
        for quoted in re.findall(r"`(mucura(?:ctl|-chaos)? [^`&|]+)", text):
            command, *words = quoted.split()
            while command in groups and words and re.fullmatch(r"[a-z][a-z-]*", words[0]):
                command += f" {words.pop(0)}"
                command = second_names.get(command, command)
            needed = {f"command {command}", *(f"flag {command} {word}" for word in words if word[:2] == "--")}
            wrong += [f"{page}: {name}" for name in needed - names]
    assert not wrong, "\n".join(wrong)
