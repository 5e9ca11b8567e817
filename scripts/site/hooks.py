"""Lets MkDocs publish the documents as they are written for GitHub (docs/design/builds.md#the-site).

A page has the same path on the site as in the repository, so relative links work in both.
"""

import json
import logging
import os
import posixpath
import re
from collections import defaultdict
from functools import cache
from pathlib import Path
from urllib.parse import unquote, urlsplit

import mkdocs
from markdown import Extension
from markdown.treeprocessors import Treeprocessor
from mkdocs.structure.files import File, Files
from mkdocs.structure.nav import Link

ROOT = Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
DESIGN = "docs/design/"
ENTRANCE = re.compile(r"^\| \[(.+?)\]\((.+?\.md)\)", re.MULTILINE)
LISTED = re.compile(r"(?:-|\d+\.) \[(.+?)\]\((.+?\.md)\)")
SEARCH = "scripts/site/search.js"
# The search takes its stemmer and its stop words from the copy of Lunr in MkDocs.
LUNR = Path(mkdocs.__file__).parent / "contrib/search/templates/search/lunr.js"
# If the theme itself fails to load Mermaid, the page's search never starts. This shows the diagram's text instead.
MERMAID = """<script defer src="https://unpkg.com/mermaid@11/dist/mermaid.min.js"
  onerror="window.mermaid = { initialize() {}, render() { return new Promise(function () {}) } }"></script>"""
# A warning fails the build.
log = logging.getLogger("mkdocs.hooks")
# For the search: the pages that users rarely want, and the labels of each page or section. A label is the
# text of a link to it, its line in an entrance, or a name that one of its tables defines.
ranked_low = set()
labels = defaultdict(set)


class SourceLinks(Extension, Treeprocessor):
    """Checks the links to files that are not on the site, and points them to the repository.

    It also collects the labels for the search.
    """

    def extendMarkdown(self, md):
        # MkDocs checks the remaining links at priority 0.
        md.treeprocessors.register(self, "source_links", 1)

    def run(self, root):
        heading, descriptions = "", {}
        for element in root.iter():
            if element.tag in ("h2", "h3", "h4"):
                heading = element.get("id")
            elif element.tag == "li" and len(element) and not element.text and self.page in entrances():
                descriptions[element[0]] = element
            elif element.tag == "tr" and not element[0].text:
                for name in element[0].findall("code"):
                    add_label(self.files.get_file_from_path(self.page), heading, name)
        for link in root.iter("a"):
            url = urlsplit(link.get("href", ""))
            if url.scheme or not url.path or url.path.startswith("/"):
                continue
            path = resolve(url.path, self.page)
            if target := self.files.get_file_from_path(path):
                add_label(target, url.fragment, descriptions.get(link, link))
                continue
            if path.startswith("..") or not (ROOT / path).exists():
                log.warning("%s links to %s, which does not exist.", self.page, path)
            base = f"{self.project}/blob/{os.environ.get('GITHUB_SHA', 'HEAD')}" if self.project else ROOT.as_uri()
            link.set("href", f"{base}/{path}#{url.fragment}".removesuffix("#"))


source_links = SourceLinks()


def add_label(file, anchor, element):
    labels[f"{file.url}#{anchor}".removesuffix("#")].add("".join(element.itertext()).lower())


def resolve(link, page):
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), unquote(link)))


@cache
def entrances():
    """The titles of the pages in the front page's table, by their paths."""
    return {resolve(link, INDEX): title for title, link in ENTRANCE.findall((ROOT / INDEX).read_text())}


def sections(index, unlisted):
    """Turns the headings of a page into sections, and the link that starts a list item into a page.

    A page appears only where it is first listed. The pages in a folder NAME go below NAME.md.
    """
    found = {}
    for line in (ROOT / index).read_text().splitlines():
        if line.startswith("## "):
            section = found[line[3:]] = []
        elif (item := LISTED.match(line)) and (page := resolve(item[2], index)) in unlisted:
            parts = sorted(part for part in unlisted if posixpath.dirname(part) + ".md" == page)
            section.append({item[1]: [{"Overview": page}, *parts] if parts else page})
            unlisted -= {page, *parts}
    return {title: section for title, section in found.items() if section}


def navigation(pages):
    """Gives each entrance a tab. Returns the tabs, and the pages that users rarely want."""
    lists = {INDEX, *entrances()}
    design = {page for page in pages if page.startswith(DESIGN)} - {DESIGN + "README.md"}
    unlisted = pages - lists - design - {"README.md"}
    tabs = [{"Home": [{"Overview": "README.md"}, {"Documentation": INDEX}]}]
    for page, title in entrances().items():
        tabs.append({title: [{"Overview": page}, *({name: part} for name, part in sections(page, unlisted).items())]})
    for_contributors = set(unlisted)
    tabs += [{name: part} for name, part in sections(INDEX, unlisted).items()]
    for page in sorted(unlisted):
        log.warning("No entrance lists %s. Add it to one of the pages in the table of %s.", page, INDEX)
    return tabs, lists | design | for_contributors | {"CHANGELOG.md"}


def indent_lists(markdown):
    """Indents the contents of list items by four spaces. GitHub needs only the width of the marker."""
    lines, widths, is_code = [], [], False
    for line in markdown.splitlines():
        text = line.lstrip(" ")
        indent = len(line) - len(text)
        while text and widths and indent < widths[-1]:
            widths.pop()
        lines.append("    " * len(widths) + line[widths[-1] :] if text and widths else line)
        if text.startswith("```"):
            is_code = not is_code
        elif not is_code and (marker := re.match(r"(-|\d+\.) ", text)):
            widths.append(indent + marker.end())
    return "\n".join(lines)


def on_files(files, config):
    paths = [f"docs/{file.src_uri}" for file in files if file.src_dir == config.docs_dir]
    paths += [page.name for page in ROOT.glob("*.md")] + config.extra_css + [SEARCH]
    theme = [file for file in files if file.src_dir != config.docs_dir]
    files = Files(theme + [File(path, str(ROOT), config.site_dir, config.use_directory_urls) for path in paths])
    files.append(File.generated(config, "scripts/site/lunr.js", abs_src_path=str(LUNR)))
    config.nav, rarely_wanted = navigation({file.src_uri for file in files.documentation_pages()})
    ranked_low.update(rarely_wanted)
    config.markdown_extensions.append(source_links)
    source_links.files = files
    source_links.project = config.repo_url
    return files


def on_nav(nav, **_):
    if guides := os.environ.get("WIBER_GUIDES"):
        nav.items.append(Link("Interactive guides", guides))


def on_page_markdown(markdown, page, **_):
    path = source_links.page = page.file.src_uri
    # The search ranks answers for users above lists of pages, history and internals.
    if path in ranked_low:
        page.meta["search"] = {"boost": 0.4}
    return indent_lists(markdown)


def on_page_content(html, **_):
    if '<pre class="mermaid"' in html:
        html += MERMAID
    return html.replace('<pre class="mermaid"', '<pre data-search-exclude class="mermaid"')


def on_post_page(html, **_):
    return re.sub(r"assets/javascripts/workers/search\.\w+\.min\.js", SEARCH, html)


def on_post_build(config):
    path = Path(config.site_dir, "search/search_index.json")
    index = json.loads(path.read_text())
    for section in index["docs"]:
        section["labels"] = sorted(labels[section["location"]])
    path.write_text(json.dumps(index))
