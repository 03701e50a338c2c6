"""All procedures by their names: the function `some_name` in procedures/page.py is page/some-name."""

import importlib
import inspect
from pathlib import Path


def of_page(page: str) -> dict:
    module = importlib.import_module(f"runbooks.procedures.{page}")
    return {f"{page}/{name}".replace("_", "-"): function for name, function in vars(module).items()
            if inspect.isfunction(function) and function.__module__ == module.__name__ and not name.startswith("_")}


PAGES = sorted(path.stem for path in Path(__file__).with_name("procedures").glob("*.py"))
PROCEDURES = {name: function for page in PAGES for name, function in of_page(page).items()}
