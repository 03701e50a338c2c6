"""Draws the chart of the README: a pair of bars for each of a few results. It has its own background, so it also suits a dark page."""

from collections.abc import Iterator
from dataclasses import dataclass
from html import escape

from results import Result, number

WIDTH, MARGIN, LEFT, LONGEST, PAIR, BAR = 860, 20, 430, 300, 58, 18  # pixels; the bars begin at LEFT
INK, FAINT, GRID = "#1f2328", "#59636e", "#d8dee4"
COLOURS = {"kvd": "#0969da", "etcd": "#9aa4af"}


@dataclass(frozen=True)
class Pair:
    table: str
    name: str  # of the result
    title: str
    remark: str
    unit: str


PAIRS = (
    Pair("outages", "follower, cut off, plain: failed calls", "Failed calls while a follower is cut off",
         "in 15 seconds; all endpoints", "calls"),
    Pair("disks", "slow follower: put, p99", "A write while one member has a slow disk", "99th percentile", "ms"),
    Pair("disks", "healthy disks: put, p50", "A write on ordinary cloud disks", "median, on models of such disks", "ms"),
    Pair("apiserver", "100 writes/s: list, median", "A list through the Kubernetes API server", "median, in a busy cluster", "ms"),
    Pair("failures", "no writes after the leader was killed", "The pause when the leader's process is killed", "median", "ms"),
    Pair("failures", "no writes after the leader was frozen", "The pause when the leader falls silent",
         "median, as in a power failure", "ms"),
    Pair("distance", "2 ms apart, syncs of 2 ms: renewal at the leader", "Renewing a lease at the leader",
         "only kvd asks a quorum; its worst row", "ms"),
)


def chosen(results: list[Result]) -> list[tuple[Pair, Result]]:
    """Leaves out the pairs that have no result, or for which a server did not answer. Only a count can be 0 otherwise."""
    found = {(one.table, one.name): one for one in results if (all if one.unit else any)((one.kvd, one.etcd))}
    return [(pair, found[pair.table, pair.name]) for pair in PAIRS if (pair.table, pair.name) in found]


def text(x: float, y: float, words: str, style: str = "") -> str:
    return f'<text x="{x:g}" y="{y}"{style}>{escape(words, quote=False)}</text>'


def draw_pair(pair: Pair, result: Result, top: int) -> Iterator[str]:
    """Each pair has its own linear scale, which begins at 0."""
    yield text(MARGIN, top + 24, pair.title, ' font-size="15" font-weight="bold"')
    yield text(MARGIN, top + 43, f"{pair.remark} ({'more' if result.is_rate else 'less'} is better)", f' fill="{FAINT}"')
    for at, (server, value) in enumerate((("kvd", result.kvd), ("etcd", result.etcd))):
        y, length = top + 10 + at * (BAR + 2), round(LONGEST * value / max(result.kvd, result.etcd), 1)
        yield text(LEFT - 8, y + 14, server, ' text-anchor="end"')
        yield f'<rect x="{LEFT}" y="{y}" width="{length:g}" height="{BAR}" fill="{COLOURS[server]}"/>'
        yield text(LEFT + length + 6, y + 14, f"{number(value)} {pair.unit}")


def draw(results: list[Result]) -> str:
    pairs = chosen(results)
    height = PAIR * len(pairs)
    parts = [f'<line x1="{MARGIN}" y1="{y}" x2="{WIDTH - MARGIN}" y2="{y}" stroke="{GRID}"/>' for y in range(PAIR, height, PAIR)]
    for at, (pair, result) in enumerate(pairs):
        parts += draw_pair(pair, result, PAIR * at)
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" '
                      f'font-family="Helvetica, Arial, sans-serif" font-size="13" fill="{INK}">',
                      f'<rect width="{WIDTH}" height="{height}" rx="8" fill="#ffffff"/>', *parts, "</svg>\n"])
