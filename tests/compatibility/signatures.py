#!/usr/bin/python3
"""Lists the functions and enumerators of installed headers, and compares two such lists. Needs clang.

declarations.py shows that calls still compile. A program may also take the address of a function, call it in a constant
expression, or switch over all values of an enum. So a released function keeps its exact signature and gains neither an
overload nor a default argument, and a released enum gains no value. A function may become constexpr or noexcept.

Usage: signatures.py PREFIX/include/kvd | xz > releases/COMMIT.signatures.xz
"""

import re
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from declarations import children, namespaces, type_of

FUNCTIONS = ("FunctionDecl", "CXXMethodDecl", "CXXConstructorDecl", "CXXConversionDecl")
# Programs pass these enums to the libraries, and never get one back.
ARGUMENT_ENUMS = {"kv::api::ProbeChecks"}
# A private overload also makes the address of a function ambiguous. Its signature does not matter.
PRIVATE = "a private overload"
GUARANTEES = ("constexpr: ", "noexcept: ")

Fact = tuple[str, str]  # a qualified name, and something that is true of it


def of_function(function: dict, template_parameters: int) -> Iterator[str]:
    plain, noexcepts = re.subn(r" noexcept$", "", type_of(function))
    defaults = sum("init" in one for one in children(function, "ParmVarDecl"))
    notes = {"static": function.get("storageClass") == "static", "virtual": function.get("virtual"),
             "deleted": function.get("explicitlyDeleted"), f"{defaults} default arguments": defaults,
             f"{template_parameters} template parameters": template_parameters}
    signature = ", ".join([plain, *(note for note, applies in notes.items() if applies)])
    yield signature
    for guarantee, applies in zip(GUARANTEES, (function.get("constexpr"), noexcepts), strict=True):
        if applies:
            yield guarantee + signature


def of_declaration(node: dict, scope: str, is_private: bool, template_parameters: int = 0) -> Iterator[Fact]:
    kind, name = node["kind"], f"{scope}::{node.get('name')}"
    if kind in ("FunctionTemplateDecl", "ClassTemplateDecl"):
        # The parameters come first, then the pattern, and then its instantiations.
        count = len(children(node, "ParmDecl"))
        yield from of_declaration(children(node)[count], scope, is_private, count)
    elif kind in FUNCTIONS and "parentDeclContextId" not in node:
        yield from ((name, text) for text in ([PRIVATE] if is_private else of_function(node, template_parameters)))
    elif kind == "FriendDecl":
        for function in children(node, "FunctionDecl"):
            if function["name"].startswith("operator"):
                yield from ((f"{scope}::friend {function['name']}", text) for text in of_function(function, 0))
    elif kind == "EnumDecl" and not is_private:
        yield from ((name, one["name"]) for one in children(node, "EnumConstantDecl"))
    elif kind in ("NamespaceDecl", "CXXRecordDecl") and not is_private:
        yield from of_scope(node, name)


def of_scope(node: dict, name: str) -> Iterator[Fact]:
    is_private = node.get("tagUsed") == "class"
    for member in children(node, "Decl"):
        if member["kind"] == "AccessSpecDecl":
            is_private = member["access"] == "private"
        else:
            yield from of_declaration(member, name, is_private)


def record(include: Path) -> str:
    """Returns a line for each fact. Leaves out the generated messages of the API."""
    headers = [str(path.relative_to(include)) for path in sorted(include.rglob("*.h")) if ".pb." not in path.name]
    facts = [fact for _, node in namespaces(headers, include) for fact in of_scope(node, node["name"])]
    public = {fact for fact in facts if fact[1] != PRIVATE}
    names = {name for name, _ in public}
    private = [fact for fact in facts if fact[1] == PRIVATE and fact[0] in names]
    return "".join(f"{name}\t{text}\n" for name, text in sorted([*public, *private]))


def changes(released: str, present: str) -> list[str]:
    """Compares two results of record(), and describes each change that can break a program."""
    old, new = (Counter(tuple(line.split("\t")) for line in text.splitlines()) for text in (released, present))
    fixed = {name for name, _ in old} - ARGUMENT_ENUMS
    lost = [f"{name} has lost: {text}" for name, text in old - new if text != PRIVATE]
    gained = [f"{name} has gained: {text}" for name, text in new - old if name in fixed and not text.startswith(GUARANTEES)]
    return sorted(lost + gained)


if __name__ == "__main__":
    print(record(Path(sys.argv[1]).resolve()), end="")
