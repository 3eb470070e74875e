"""The built site: links, anchors and pictures resolve, formulas are typeset, and nothing comes from the web."""

import os
import re
import subprocess
import sys
from functools import cache
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest
from with_browser import rendered

import verify_rates as vr
from verify_rates.cli import main

pytestmark = pytest.mark.slow

ROOT = Path(__file__).resolve().parents[2]
VERBATIM = {"code", "pre", "script", "style", "math"}
RAW_MARKUP = re.compile(r"\$\$|\$\\|\\(?:frac|mathbb|gamma|begin)|\| --- |\]\(\S+\.md|\n- \S|\*\*\w+\*\*")


class Page(HTMLParser):
    """What an HTML file links to, loads and says outside code and formulas."""

    def __init__(self, html):
        super().__init__()
        self.links = []
        self.loads = []
        self.anchors = set()
        self.prose = ""
        self.formulas = 0
        self.depth_in_verbatim = 0
        self.feed(html)

    def handle_starttag(self, tag, attributes):
        attributes = dict(attributes)
        self.depth_in_verbatim += tag in VERBATIM
        self.formulas += tag == "math"
        self.prose += " " * (tag == "td")  # a cell may begin with a dash
        self.anchors.add(attributes.get("id"))
        address = attributes.get("href") or attributes.get("src")
        if address:
            (self.links if tag == "a" else self.loads).append(address)

    def handle_endtag(self, tag):
        self.depth_in_verbatim -= tag in VERBATIM

    def handle_data(self, text):
        if not self.depth_in_verbatim:
            self.prose += text


@cache
def page(file):
    return Page(file.read_text(encoding="utf-8"))


def broken_addresses(file):
    for address in (*page(file).links, *page(file).loads):
        url = urlsplit(address)
        if url.scheme or url.netloc:
            continue
        target = (file.parent / unquote(url.path)).resolve() if url.path else file
        if not target.is_file() or (url.fragment and unquote(url.fragment) not in page(target).anchors):
            yield address


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site").resolve()
    command = [sys.executable, "-m", "mkdocs", "build", "--site-dir", str(folder)]
    environment = os.environ | {"NO_MKDOCS_2_WARNING": "1"}
    build = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert build.returncode == 0, build.stderr
    assert "WARNING" not in build.stderr
    return folder


@pytest.fixture
def files(site):
    return [file for file in sorted(site.rglob("*.html")) if file.name != "404.html"]  # only a server shows that one


def test_every_page_and_notebook_is_there(site):
    manual = [file.relative_to(ROOT / "docs") for file in (ROOT / "docs").rglob("*.md")]
    names = [str(file.with_suffix(".html")).replace("README", "index") for file in manual]
    names += [f"tutorials/{notebook.stem}.html" for notebook in (ROOT / "notebooks").glob("*.ipynb")]
    assert [name for name in names if not (site / name).exists()] == []


def test_links_anchors_and_pictures_resolve(files):
    assert [(file.name, address) for file in files for address in broken_addresses(file)] == []


def test_a_broken_address_is_found(tmp_path):
    file = tmp_path / "a.html"
    file.write_text('<h1 id="a"></h1><a href="#a"></a><a href="a.html#b"></a><a href="b.html"></a><img src="a.png">')
    assert list(broken_addresses(file)) == ["a.html#b", "b.html", "a.png"]


def test_nothing_is_loaded_from_the_web(files):
    assert [address for file in files for address in page(file).loads if urlsplit(address).netloc] == []


def test_no_markup_is_left_as_text(files):
    assert [(file.name, raw[0]) for file in files for raw in RAW_MARKUP.finditer(page(file).prose)] == []


@pytest.mark.parametrize("name", ["reference/concepts", "reference/notation", "gallery/ef_sgd", "papers/slowmo"])
def test_every_formula_is_typeset(site, name):
    markdown = (ROOT / "docs" / f"{name}.md").read_text(encoding="utf-8")
    formulas = re.findall(r"```math|\$\$.+?\$\$|\$[^$\n]+\$", markdown, re.DOTALL)
    assert page(site / f"{name}.html").formulas == len(formulas) > 0


def test_the_front_page_is_the_readme_with_its_theorem_typeset(site):
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    front = page(site / "index.html")
    assert all(heading in front.prose for heading in re.findall(r"^## (.*)", readme, re.MULTILINE))
    assert front.formulas == len(re.findall(r"```math|\$[^$\n]+\$", readme)) > 0
    assert "installation" in page(site / "contents.html").anchors


def test_the_reference_has_every_name(site):
    assert {name.lower() for name in vr.__all__} <= page(site / "reference" / "api.html").anchors


def test_no_entry_of_the_reference_is_empty(site):
    html = (site / "reference" / "api.html").read_text(encoding="utf-8")
    assert [entry[:20] for entry in html.split('<h3 id="')[1:] if "<p>" not in entry] == []
    assert re.findall(r"<li><code>[^<]*</code></li>", html) == []


def test_the_reference_has_every_option(site):
    html = (site / "reference" / "commands.html").read_text(encoding="utf-8")
    entries = {entry.partition('"')[0]: entry for entry in html.split('<h3 id="')[1:]}
    for name, command in main.commands.items():
        options = [option for option in command.params if option.param_type_name == "option" and not option.hidden]
        assert [option.name for option in options if option.opts[0] not in entries[name]] == []


def test_the_search_works_without_a_server(site, tmp_path):
    address = f"{(site / 'index.html').as_uri()}?q=heterogeneity"
    assert "md-search-result__link" in rendered(address, tmp_path, "--virtual-time-budget=20000")
