"""What MkDocs needs to turn the Markdown of the repository into a site.

The pages are written to be read in the repository, so their links lead to notebooks and to source files.
Each of these gets a page here.
"""

import posixpath
import re
from collections.abc import Callable
from pathlib import Path

import formulas
import snapshots
import tutorials
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parents[1]
MOVED = {"README.md": "index.md", "docs/README.md": "contents.md"}  # the README is the front page
GUIDE_BOOST = 3  # the titles of the many papers would otherwise hide the guides in a search
LANGUAGES = {".py": "python", ".lean": "lean4", ".json": "json", ".toml": "toml", ".cff": "yaml"}
CODE = re.compile(r"(^```.*?^```$|`[^`\n]+`)", re.MULTILINE | re.DOTALL)
LOCAL_LINK = re.compile(r'(?<=\]\()(?![a-z]+:|#)[^)#\s]+(?=(?:#[^)\s]*)?\))|(?<=<img src=")(?![a-z]+:)[^"]+')
LIST_AFTER_TEXT = re.compile(r"^(?![-|>\s]|\d+\. )(.+\n)(?=- |1\. )", re.MULTILINE)


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Add the README, the tutorials, the linked source files and the site's own assets."""

    def add(uri: str, content: str | bytes, inclusion: InclusionLevel = InclusionLevel.INCLUDED) -> None:
        files.append(File.generated(config, uri, content=content, inclusion=inclusion))

    texts = {f"docs/{file.src_uri}": file.content_string for file in files.documentation_pages()}
    texts["README.md"] = (ROOT / "README.md").read_text(encoding="utf-8")
    files.remove(files.src_uris["README.md"])
    for path, uri in MOVED.items():
        add(uri, texts[path])
    for notebook in sorted((ROOT / "notebooks").glob("*.ipynb")):
        tutorial = tutorials.read(notebook)
        texts[f"notebooks/{notebook.name}"] = tutorial.text
        add(f"tutorials/{notebook.stem}.md", tutorial.text)
        add(f"tutorials/{notebook.name}", notebook.read_bytes())
        for name, picture in tutorial.pictures.items():
            add(f"tutorials/{name}", picture)
    for path in sorted(_follow_links(texts)):
        uri = _uri(path)
        if uri.startswith("source/") and (ROOT / path).exists():
            add(uri, _source_page(path), InclusionLevel.NOT_IN_NAV)
    for asset in sorted((ROOT / "website" / "assets").iterdir()):
        add(f"assets/{asset.name}", asset.read_bytes())
    return files


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    """Point the links at the site, and bridge where GitHub's Markdown differs."""
    uri = page.file.src_uri
    origin = _origin(uri)
    if uri.startswith("source/") and not origin.endswith(".md"):
        return markdown

    def on_site(link: re.Match[str]) -> str:
        return posixpath.relpath(_uri(_path(link[0], origin)), posixpath.dirname(uri) or ".")

    def adapted(prose: str) -> str:
        return LOCAL_LINK.sub(on_site, prose).replace("<details>", "<details markdown>")

    markdown = _outside_code(LIST_AFTER_TEXT.sub(r"\1\n", markdown), adapted)
    markdown = markdown.replace("\n```text\n", "\n```{ .text .printed }\n")  # answers get the style that fits tables
    if uri.startswith("tutorials/"):
        name = posixpath.basename(origin)
        markdown += f"\n\n---\n\nThis page is the notebook [{name}]({name}){{ download }}, with its stored outputs.\n"
    if uri.startswith("guides/"):
        page.meta["search"] = {"boost": GUIDE_BOOST}
    if made_by := snapshots.describe_origin(origin):
        markdown += f"\n\n<small>These results are a snapshot: {made_by}.</small>\n"
    return markdown


def on_page_content(html: str, page: Page, **_: object) -> str:
    """Typeset the formulas."""
    try:
        return formulas.typeset(html)
    except formulas.UnknownCommand as error:
        raise PluginError(f"{page.file.src_uri}: {error}") from None


def _outside_code(markdown: str, change: Callable[[str], str]) -> str:
    parts = CODE.split(markdown)
    parts[::2] = map(change, parts[::2])
    return "".join(parts)


def _follow_links(texts: dict[str, str]) -> set[str]:
    """Return the paths that these pages lead to, also through the notes beside the code."""
    linked = {path for origin, text in texts.items() for path in _linked_paths(text, origin)}
    notes = [path for path in linked - texts.keys() if path.endswith(".md") and (ROOT / path).exists()]
    if not notes:
        return linked
    return _follow_links(texts | {path: (ROOT / path).read_text(encoding="utf-8") for path in notes})


def _linked_paths(markdown: str, origin: str) -> list[str]:
    return [_path(target, origin) for target in LOCAL_LINK.findall(CODE.sub("", markdown))]


def _path(target: str, origin: str) -> str:
    """The path in the repository that a link in the file ``origin`` leads to."""
    return posixpath.normpath(posixpath.join(posixpath.dirname(origin), target))


def _uri(path: str) -> str:
    """Where a path of the repository lies among the pages."""
    if path in MOVED:
        return MOVED[path]
    if path.startswith("docs/"):
        return path.removeprefix("docs/")
    if path.startswith("notebooks/") and path.endswith((".ipynb", ".png")):
        return re.sub(r"\.ipynb$", ".md", f"tutorials/{path.removeprefix('notebooks/')}")
    return f"source/{path.removeprefix('.')}.md"


def _origin(uri: str) -> str:
    """The file of the repository that a page comes from."""
    for path, moved in MOVED.items():
        if uri == moved:
            return path
    if uri.startswith("tutorials/"):
        return f"notebooks/{Path(uri).stem}.ipynb"
    if uri.startswith("source/"):
        return uri.removeprefix("source/").removesuffix(".md")
    return f"docs/{uri}"


def _source_page(path: str) -> str:
    source = ROOT / path
    if source.suffix == ".md":
        return source.read_text(encoding="utf-8")
    if source.is_dir():
        text = "\n".join(sorted(file.name for file in source.iterdir() if file.name != "__pycache__"))
    else:
        text = source.read_text(encoding="utf-8")
    language = LANGUAGES.get(source.suffix, "text")
    return f"---\nsearch:\n  exclude: true\n---\n\n# `{path}`\n\n`````{language}\n{text}\n`````\n"
