"""The cases of test_summary.sh. Expat reads the XML, and GitHub's cmark-gfm renders the Markdown.

usage: summary.py SUMMARIZE DIRECTORY CASE
"""
import os
import pathlib
import random
import subprocess
import sys
from xml.etree import ElementTree

PROGRAM, DIRECTORY, CASE = sys.argv[1:]
JUNIT, MARKDOWN = pathlib.Path(DIRECTORY, "junit.xml"), pathlib.Path(DIRECTORY, "summary.md")
RENDER = "cmark-gfm --unsafe -e table -e autolink -e strikethrough -e footnotes".split()
MARKUP = [
    "]]>", "<b>", "</pre>", "<!--", "&amp;", "&#60;", '"', "'", "|", "\\|", "\\", "`", "```",
    "*x*", "_x_", "[x](y)", "![x](y)", "[^1]", "<x:y>", "http://x.example", "www.example.com",
    "www.", "x@y.example", "@name", "#1", "#", ":smile:", "$x$", "1.", "-", "é€😀", "1.5", "~~x~~",
]


def summarize(text, cases=4, junit=JUNIT, markdown=MARKDOWN, **environment):
    return subprocess.run([PROGRAM, junit, markdown, str(cases)], input=text, check=False,
                          env={**os.environ, **environment}, capture_output=True)


def reports(text, cases=4):
    done = summarize(text, cases)
    assert done.returncode == 0, done.stderr
    MARKDOWN.read_bytes().decode()
    html = subprocess.check_output([*RENDER, MARKDOWN]).decode()
    return ElementTree.parse(JUNIT).find("testsuite"), ElementTree.fromstring(f"<a>{html}</a>")


def shown(element):
    return "".join(element.itertext())


def assert_only_text(page):
    tags = [each.tag for each in page]
    assert tags == ["h2", "h3", "p", "pre", "h3", "p", "pre", "table", "pre"], tags
    inner = {each.tag for each in page.iterfind("*//*")}
    assert inner <= {"code", "thead", "tbody", "tr", "th", "td", "strong"}, inner
    assert [shown(each) for each in page.iter("strong")] == ["failed", "not proven"]
    # GitHub itself adds mentions, references, emoji and formulas, except in code.
    outside = "".join((each.tail or "") + (each.text or "") * (each.tag != "code")
                      for each in page.iter())
    assert not set(outside) & set("@#$") and ":smile:" not in outside, outside


def markup():
    for text in [*MARKUP, " ".join(MARKUP), "".join(MARKUP)]:
        suite, page = reports(text.encode())
        failed = suite[1]
        assert failed.get("name") == failed[0].get("message") == failed[0].text == text, text
        assert_only_text(page)
        assert shown(page[0]) == f"summarize: {text}" and shown(page[3]) == f"{text}\n", text
        assert [shown(each) for each in page.find("table/tbody/tr")] == [text, "passed", text], text


def unprintable():
    for text in [b"\x1b", b"\r", b"\x7f", b"\x80", b"\xff", b"\xc2\x85", b"\xc0\xaf", b"\xe2\x82",
                 b"\xe0\x80\xaf", b"\xed\xa0\x80", b"\xef\xbf\xbe", b"\xf4\x90\x80\x80",
                 b"\xe2\x80\xae"]:
        suite, page = reports(text)
        codes = "".join(f"\\x{byte:02x}" for byte in text)
        assert suite[1][0].text == codes == shown(page[3]).strip(), text


def mixtures():
    dice = random.Random(1)
    pieces = [each.encode() for each in MARKUP + [" ", "\n", "\n\n", "\t"] * 8]
    for _ in range(20):
        parts = dice.choices(pieces, k=150) + [bytes([dice.randint(1, 255)]) for _ in range(50)]
        dice.shuffle(parts)
        assert_only_text(reports(b"".join(parts))[1])


def outcomes():
    suite, _ = reports(b"text", 7)
    counts = [suite.get(name) for name in ("tests", "failures", "skipped", "errors")]
    assert counts == ["7", "2", "2", "1"], counts
    assert [case[0].tag for case in suite[:4]] == ["system-out", "failure", "skipped", "error"]


def size():
    for text, cases in (b"first" + b"\n" * 20000 + b"last", 40), (b"first last", 30000):
        suite, page = reports(text, cases)
        assert MARKDOWN.stat().st_size < 300 * 1024 and "Left out" in shown(page)
        assert shown(page[3]).startswith("first") and shown(page[3]).endswith("last\n")
        assert len(suite.findall("testcase")) == cases and suite[1][0].text == text.decode()
    reports(b"\n" * 200000)
    assert MARKDOWN.stat().st_size < 300 * 1024


def unfinished():
    reports(b"old", 1)
    suite, page = reports(b"", 0)
    assert suite.get("errors") == "1" and shown(page[0]) == "summarize: the run did not finish"
    assert "old" not in shown(page)


def appending():
    MARKDOWN.write_text("earlier")
    summarize(b"new", GITHUB_STEP_SUMMARY=str(MARKDOWN))
    assert MARKDOWN.read_text().startswith("earlier\n## summarize: new\n")
    piped = summarize(b"new", markdown="/dev/stdout").stdout
    assert piped.startswith(b"## summarize: new\n"), piped


def unwritable():
    for path, status in (f"{DIRECTORY}/no/file", 2), (DIRECTORY, 2), ("", 2), ("/dev/full", 1):
        for done in summarize(b"text", junit=path), summarize(b"text", markdown=path):
            assert done.returncode == status and b"cannot write" in done.stderr, done


globals()[CASE]()
