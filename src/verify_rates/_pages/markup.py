"""What the HTML reports share: their style, and figures inside the file."""

import base64
import io
from html import escape
from importlib import resources
from string import Template

from matplotlib.figure import Figure


def filled(template: str, **fields: str) -> str:
    """A page of this folder, with the style and the fields.  The fields are markup."""
    folder = resources.files("verify_rates._pages")
    style = folder.joinpath("report.css").read_text("utf-8")
    return Template(folder.joinpath(template).read_text("utf-8")).substitute(style=style, **fields)


def embedded(figure: Figure, caption: str, dpi: int = 120) -> str:
    png = io.BytesIO()
    figure.savefig(png, format="png", dpi=dpi, bbox_inches="tight", metadata={"Software": None})
    image = f'<img alt="{escape(caption)}" src="data:image/png;base64,{base64.b64encode(png.getvalue()).decode()}">'
    return f"<figure>{image}<figcaption>{escape(caption)}</figcaption></figure>"
