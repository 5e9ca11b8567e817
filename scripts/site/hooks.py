"""Lets MkDocs publish the documents as they are written for GitHub (decision 135).

A page has the same path on the site as in the repository, so relative links work in both.
"""

import logging
import os
import posixpath
import re
from pathlib import Path
from urllib.parse import unquote, urlsplit

from markdown import Extension
from markdown.treeprocessors import Treeprocessor
from mkdocs.structure.files import File, Files
from mkdocs.structure.nav import Link

ROOT = Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
DECISIONS = "docs/decisions/0"
# If the theme itself fails to load Mermaid, the page's search never starts. This shows the diagram's text instead.
MERMAID = """<script defer src="https://unpkg.com/mermaid@11/dist/mermaid.min.js"
  onerror="window.mermaid = { initialize() {}, render() { return new Promise(function () {}) } }"></script>"""
# A warning fails the build.
log = logging.getLogger("mkdocs.hooks")


class SourceLinks(Extension, Treeprocessor):
    """Checks the links to files that are not on the site, and points them to the repository."""

    def extendMarkdown(self, md):
        # MkDocs checks the remaining links at priority 0.
        md.treeprocessors.register(self, "source_links", 1)

    def run(self, root):
        for link in root.iter("a"):
            url = urlsplit(link.get("href", ""))
            if url.scheme or not url.path or url.path.startswith("/"):
                continue
            path = resolve(url.path, self.page)
            if self.files.get_file_from_path(path):
                continue
            if path.startswith("..") or not (ROOT / path).exists():
                log.warning("%s links to %s, which does not exist.", self.page, path)
            base = f"{self.project}/blob/{os.environ.get('GITHUB_SHA', 'HEAD')}" if self.project else ROOT.as_uri()
            link.set("href", f"{base}/{path}#{url.fragment}".removesuffix("#"))


source_links = SourceLinks()


def resolve(link, page):
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), unquote(link)))


def navigation(pages):
    """Turns the headings of the index into sections, and the first link of each list item into a page.

    The pages in a folder NAME go below NAME.md. Any other page that the index lacks joins the tab of its folder.
    """
    tabs, tab_of_folder = [], {}
    unlisted = {page for page in pages if page != INDEX and not page.startswith(DECISIONS)}
    for line in (ROOT / INDEX).read_text().splitlines():
        if line.startswith("## "):
            tab = section = []
            tabs.append({line[3:]: tab})
        elif line.startswith("### "):
            section = []
            tab.append({line[4:]: section})
        elif item := re.match(r"- \[(.+?)\]\((.+?\.md)\)", line):
            page = resolve(item[2], INDEX)
            parts = sorted(part for part in unlisted if posixpath.dirname(part) + ".md" == page)
            section.append({item[1]: [{"Overview": page}, *parts] if parts else page})
            unlisted -= {page, *parts}
            tab_of_folder.setdefault(posixpath.dirname(page), tab)
    for page in sorted(unlisted):
        tab_of_folder.get(posixpath.dirname(page), tabs).append(page)
    return [*tabs, {"All pages": INDEX}]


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
    paths += [page.name for page in ROOT.glob("*.md")] + config.extra_css
    theme = [file for file in files if file.src_dir != config.docs_dir]
    files = Files(theme + [File(path, str(ROOT), config.site_dir, config.use_directory_urls) for path in paths])
    config.nav = navigation(file.src_uri for file in files.documentation_pages())
    config.markdown_extensions.append(source_links)
    source_links.files = files
    source_links.project = config.repo_url
    return files


def on_nav(nav, **_):
    if guides := os.environ.get("WIBER_GUIDES"):
        nav.items.append(Link("Interactive guides", guides))


def on_page_markdown(markdown, page, **_):
    path = source_links.page = page.file.src_uri
    # The search ranks the pages for users above history and internals.
    if path.startswith(("docs/decisions/", INDEX, "CHANGELOG.md", "docs/invariants.md", "docs/testing.md")):
        page.meta["search"] = {"boost": 0.0001}
    return indent_lists(markdown)


def on_page_content(html, **_):
    if '<pre class="mermaid"' in html:
        html += MERMAID
    return html.replace('<pre class="mermaid"', '<pre data-search-exclude class="mermaid"')
