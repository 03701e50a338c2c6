"""The medians of `tools/dev bench`: their ratios, their Markdown tables, and the file in which several runs collect them."""

import json
from dataclasses import asdict, dataclass, field, replace
from math import inf
from pathlib import Path

SIZES = ("kB", "MB", "MiB")


@dataclass(frozen=True)
class Result:
    """One row. Its name is `CASE` or `CASE: QUANTITY`. A time or a rate of 0 means that the server did not answer."""

    table: str
    name: str
    unit: str
    kvd: float
    etcd: float
    is_context: bool = False  # measures the machine, not the server
    rounds: list[list[float]] = field(default_factory=list)  # the values of kvd and etcd in each, if there were several

    @property
    def is_rate(self) -> bool:
        return self.unit in ("/s", "nodes")

    @property
    def ratio(self) -> float | None:
        """How many times better kvd is. Counts, which have no unit, have no ratio."""
        if self.is_context or not self.unit or not (self.kvd or self.etcd):
            return None
        if not (self.kvd and self.etcd):
            return inf if bool(self.kvd) != (self.unit in SIZES) else 0
        return self.kvd / self.etcd if self.is_rate else self.etcd / self.kvd


def number(value: float) -> str:
    """Rounds to three significant digits."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 1000 else f"{rounded:g}"


def ratio_text(ratio: float | None) -> str:
    """Never rounds a ratio below 1 up to 1."""
    if ratio is None:
        return ""
    if ratio < 1:
        return f"{min(ratio, 0.99):.2g}"
    return "∞" if ratio == inf else f"{ratio:,.{1 if ratio < 10 else 0}f}"


def range_text(result: Result) -> str:
    """Returns the lowest and the highest ratio of a round, as a suffix for the ratio of the medians."""
    ratios = [ratio for kvd, etcd in result.rounds if (ratio := replace(result, kvd=kvd, etcd=etcd).ratio) is not None]
    return f" ({ratio_text(min(ratios))} to {ratio_text(max(ratios))})" if ratios and result.ratio is not None else ""


def label(name: str, unit: str) -> str:
    return f"{name}{',' * name.endswith(('caller', 'callers'))} per second" if unit == "/s" else f"{name}, {unit}" if unit else name


def row(*cells: object) -> str:
    return "|" + "".join(f" {cell} |" if cell != "" else " |" for cell in cells)


def header(*cells: str) -> str:
    return row(*cells) + "\n|" + "---|" * len(cells)


def cell(value: float, unit: str) -> str:
    return f"{value:,.0f}" if not unit else number(value) if value or unit in SIZES else "no answer"


def markdown(results: list[Result], ours: str = "kvd") -> str:
    return "\n".join([header("", ours, "etcd", "times better"), *(
        row(label(one.name, one.unit), cell(one.kvd, one.unit), cell(one.etcd, one.unit), ratio_text(one.ratio) + range_text(one))
        for one in results)])


def load(path: Path) -> list[Result]:
    return [Result(**json.loads(line)) for line in path.read_text(encoding="utf-8").splitlines()]


def save(path: Path, new: list[Result]) -> None:
    """Replaces the rows with the same table and name, and keeps the others. The file has one JSON object per line."""
    merged = {(one.table, one.name): one for one in [*(load(path) if path.exists() else []), *new]}
    path.parent.mkdir(parents=True, exist_ok=True)
    partial = path.with_name(path.name + ".partial")
    partial.write_text("".join(json.dumps(asdict(one)) + "\n" for one in merged.values()), encoding="utf-8")
    partial.replace(path)
