"""The manual as a book."""

from html.parser import HTMLParser
from urllib.parse import unquote, urlsplit

from support import ROOT, artefact, run


class Page(HTMLParser):
    def __init__(self, path):
        super().__init__()
        self.ids, self.links = set(), []
        self.feed(path.read_text())

    def handle_starttag(self, tag, attributes):
        attributes = dict(attributes)
        self.ids.add(attributes.get("id"))
        self.links += [attributes[name] for name in ("href", "src", "srcset") if attributes.get(name)]


def test_the_book_has_every_page_a_search_index_and_no_broken_link(tmp_path):
    run("tar", "-xf", artefact("*-book.tar.gz"), "--strip-components=1", cwd=tmp_path)
    pages = {path: Page(path) for path in tmp_path.rglob("*.html") if path.name != "404.html"}
    expected = {tmp_path / path.relative_to(ROOT).with_suffix(".html") for path in ROOT.glob("docs/**/*.md")}
    assert expected - pages.keys() == set()
    [index] = tmp_path.glob("searchindex*.js")
    assert "docs/operations/storage.html#the-journal" in index.read_text()
    broken = []
    for path, page in pages.items():
        for link in (link for link in map(urlsplit, page.links) if not link.scheme):
            target = (path.parent / unquote(link.path)).resolve() if link.path else path
            if not target.is_file() or (link.fragment and link.fragment not in pages[target].ids):
                broken.append(f"{path.relative_to(tmp_path)}: {link.geturl()}")
    assert broken == []
