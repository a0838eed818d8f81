"""Bars as SVG, drawn from the figures of a session; light or dark as the reader's page is."""

import html

from bench import report

_LEFT, _WIDTH, _BAR, _GAP, _TOP = 250, 860, 22, 10, 56
_STYLE = """
text { font-family: Helvetica, Arial, "Liberation Sans", sans-serif; font-size: 14px; }
.title { font-size: 17px; font-weight: bold; }
.card { fill: #ffffff; stroke: #d0d7de; } text { fill: #1f2328; }
.soft { fill: #59636e; } .bar { fill: #afb8c1; } .ours { fill: #0969da; }
@media (prefers-color-scheme: dark) {
.card { fill: #0d1117; stroke: #3d444d; } text { fill: #f0f6fc; }
.soft { fill: #9198a1; } .bar { fill: #3d444d; } .ours { fill: #4493f8; }
}
"""
# File name: (scenario, figure, title).
PLOTS = {
    "bench-drain": ("single-144p-20ms", "rows_per_s",
                    "Backlog, 144 partitions, 20 ms to Kafka: rows a second (more is better)"),
}


def draw(runs, scenario, figure, title):
    """The SVG's text, or None when there is nothing to draw."""
    values = {name: row[figure] for name, row in report.medians(runs, scenario).items()
              if figure in row}
    if not values:
        return None
    most = max(values.values()) or 1
    height = _TOP + len(values) * (_BAR + _GAP) + 14
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {_WIDTH} {height}"'
             f' role="img" aria-label="{html.escape(title)}">', f"<style>{_STYLE}</style>",
             f'<rect class="card" x="0.5" y="0.5" width="{_WIDTH - 1}" height="{height - 1}"'
             ' rx="8"/>', f'<text class="title" x="20" y="32">{html.escape(title)}</text>']
    digits = report.FIGURES[figure][1]
    for index, (name, value) in enumerate(sorted(values.items(), key=lambda item: -item[1])):
        top = _TOP + index * (_BAR + _GAP)
        length = max(1, (_WIDTH - _LEFT - 110) * value / most)
        kind = "ours" if name.startswith("outrider") else "bar"
        parts += [f'<text x="{_LEFT - 10}" y="{top + 16}" text-anchor="end">{name}</text>',
                  f'<rect class="{kind}" x="{_LEFT}" y="{top}" width="{length:.1f}"'
                  f' height="{_BAR}" rx="3"/>',
                  f'<text class="soft" x="{_LEFT + length + 8:.1f}" y="{top + 16}">'
                  f"{value:,.{digits}f}</text>"]
    return "\n".join([*parts, "</svg>", ""])
