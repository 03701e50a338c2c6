#!/usr/bin/env python3
"""Runs the demo of `tools/dev run`, and saves its output as the animated image of the README, man/guides/demo.svg.

usage: record_demo.py BIN_DIRECTORY
Each step is one screen. The text is unchanged, but it appears at a pace for reading. The animation is plain CSS, because GitHub runs no
scripts in images.
"""

import os
import re
import subprocess
import sys
from html import escape
from pathlib import Path

HERE = Path(__file__).resolve().parent
IMAGE = HERE.parents[1] / "man/guides/demo.svg"
HEADING = r"\d+\. "
STILL = "Kill the leader"  # the step that a viewer without animations shows
MARGIN, LINE, COLUMN = 16, 18, 7.3  # pixels; COLUMN suits monospace fonts of 12 pixels
AFTER_COMMAND, AFTER_LINE, AFTER_SCREEN = 0.9, 0.2, 3.5  # seconds
STYLE = """text{fill:#b1bac4;white-space:pre;opacity:0}
.still{opacity:1}.heading{fill:#79c0ff;font-weight:bold}.command{fill:#7ee787}
@media(prefers-reduced-motion:reduce){text{animation:none!important}}"""


def screens_of(output: str) -> list[list[str]]:
    return [step.strip().splitlines() for step in re.split(rf"(?m)^(?={HEADING})", output.strip()) if step]


def kind_of(line: str) -> str:
    return "command" if line.startswith("$ ") else "heading" if re.match(HEADING, line) else "output"


def pause_after(line: str) -> float:
    return AFTER_COMMAND if kind_of(line) == "command" else AFTER_LINE


def duration(screen: list[str]) -> float:
    return sum(map(pause_after, screen)) + AFTER_SCREEN


def draw(screens: list[list[str]]) -> str:
    total = sum(map(duration, screens))
    frames: list[str] = []
    texts: list[str] = []
    end = 0.0
    for screen in screens:
        now, end = end, end + duration(screen)
        still = " still" if STILL in screen[0] else ""
        for at, line in enumerate(screen, 1):
            if line:
                name = f"line{len(texts)}"
                frames.append(f"@keyframes {name}{{0%{{opacity:0}}{now / total:.2%}{{opacity:1}}{end / total:.2%},100%{{opacity:0}}}}")
                texts.append(f'<text x="{MARGIN}" y="{MARGIN + LINE * at - 5}" class="{kind_of(line)}{still}" '
                             f'style="animation:{name} {total:.1f}s step-end infinite">{escape(line, quote=False)}</text>')
            now += pause_after(line)
    width = round(2 * MARGIN + COLUMN * max(len(line) for screen in screens for line in screen))
    height = 2 * MARGIN + LINE * max(map(len, screens))
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
                      'xml:space="preserve" font-family="Menlo, Consolas, DejaVu Sans Mono, monospace" font-size="12">',
                      "<style>", STYLE, *frames, "</style>", f'<rect width="{width}" height="{height}" rx="8" fill="#161b22"/>',
                      *texts, "</svg>\n"])


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    # The output has the path of the servers' data, which should be the usual one.
    demo = subprocess.run([HERE / "run.sh", sys.argv[1]], env=os.environ | {"TMPDIR": "/tmp"}, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, encoding="utf-8", check=False)
    if demo.returncode != 0:
        sys.exit(f"the demo has failed, so {IMAGE} is unchanged")
    if STILL not in demo.stdout:
        sys.exit(f'the demo has no step "{STILL}"; correct STILL in {__file__}')
    IMAGE.write_text(draw(screens_of(demo.stdout)), encoding="utf-8")


if __name__ == "__main__":
    main()
