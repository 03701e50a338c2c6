#!/usr/bin/python3
"""Source that was written for the headers of a release still compiles, the functions of the last one have their exact
signatures, and the tests for that notice each kind of break."""

import lzma
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
import signatures
from declarations import breaks, record

RELEASES = Path(__file__).parent / "releases"
HEADER = """#pragma once
#define KV_MARK 1
namespace kv {
enum class Color { kRed, kGreen = 5, kBlue };
struct Outcome { long revision; long count; bool operator==(const Outcome&) const = default; };
struct PutOptions { bool sync; bool lease; long ttl; };
using Id = long;
inline constexpr int kLimit = 3;
template <class T> struct Box {};
Outcome put(const char* key, PutOptions options = {});
class Server {
 public:
  struct Status { int term; };
  virtual void write(int value) = 0;
  virtual bool idle() const { return true; }
  Status status() const;
  static int count();
 private:
  int secret;
};
class Name { public: Name(const char* text); };
constexpr int twice(int number) noexcept { return 2 * number; }
template <class T> struct Queue { void push(T item); };
}
"""
BREAKING = {
    "a result grows": ("long count;", "long count; long more = 0;"),
    "a nested result grows": ("int term;", "int term; int more = 0;"),
    "fields change places": ("long revision; long count;", "long count; long revision;"),
    "a field changes its type": ("long count;", "unsigned long count;"),
    "a field is renamed": ("bool lease;", "bool leased;"),
    "an option is inserted": ("bool sync;", "bool sync; bool more;"),
    "an option is inserted into padding": ("bool lease;", "bool lease; bool more;"),
    "a new option is required": ("long ttl;", "long ttl; int& more;"),
    "a comparison goes": ("bool operator==(const Outcome&) const = default;", ""),
    "an enumerator is inserted": ("kBlue", "kPink, kBlue"),
    "an alias changes": ("Id = long", "Id = int"),
    "a constant goes": ("kLimit", "kMax"),
    "a template goes": ("Box", "Crate"),
    "a macro goes": ("KV_MARK", "KV_SIGN"),
    "a function goes": ("put(", "store("),
    "a default argument goes": (" = {})", ")"),
    "a result type changes": ("Outcome put", "long put"),
    "a method is no longer const": ("status() const", "status()"),
    "a method is no longer static": ("static int", "int"),
    "a method becomes private": ("static int", "private: static int"),
    "a pure function is added": ("int secret;", "virtual void more() = 0;"),
    "a function becomes pure": ("{ return true; }", "= 0;"),
    "a virtual function gets a parameter": ("idle()", "idle(int more = 0)"),
    "a constructor becomes explicit": ("Name(const", "explicit Name(const"),
    "copying is forbidden": ("text);", "text); Name(Name&&);"),
}
HARMLESS = {
    "an option is appended": ("long ttl;", "long ttl; int more = 0;"),
    "a function is added": ("using Id", "void more(int one = 0); void more(long); using Id"),
    "a function becomes constexpr and noexcept": ("static int count();", "static constexpr int count() noexcept { return 0; }"),
    "a parameter is renamed": ("int value", "int other"),
    "private members change": ("int secret;", "virtual void more() {}"),
    "a struct becomes an alias": ("struct Status { int term; };", "struct Other { int term; }; using Status = Other;"),
}
# Calls still compile after these. Programs that take a function's address, or switch over an enum, may not.
INEXACT = {
    "a function gains an overload": ("using Id", "Outcome put(int key); using Id"),
    "a method gains an overload": ("static int count();", "static int count(); static int count(int from);"),
    "a method gains a private overload": ("int secret;", "void write(const char* text);"),
    "a method gains a template": ("static int count();", "static int count(); template <class T> int count(T);"),
    "a method of a template gains an overload": ("void push(T item);", "void push(T item); void push(T item, int times);"),
    "a constructor is added": ("text);", "text); Name(int one, int two);"),
    "a parameter gains a default": ("int value", "int value = 0"),
    "a parameter with a default is appended": (" = {})", " = {}, int more = 0)"),
    "a parameter changes its type": ("PutOptions options", "const PutOptions& options"),
    "a function is no longer constexpr": ("constexpr int twice", "inline int twice"),
    "a function is no longer noexcept": (" noexcept", ""),
    "a comparison is no longer constexpr": ("Outcome&) const = default;", "Outcome&) const;"),
    "a method becomes virtual": ("Status status()", "virtual Status status()"),
    "a method moves to a base": ("static int count();", "", "class Server",
                                 "struct Base { static int count(); }; class Server : public Base"),
    "an enumerator is appended": ("kBlue", "kBlue, kPink"),
}


class Declarations(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))


class Released(Declarations):
    def setUp(self):
        super().setUp()
        for component in ("libraft-dev", "libkv-dev"):
            subprocess.run(["cmake", "--install", testenv.bin_dir().parent, "--prefix", self.directory, "--component", component],
                           check=True, stdout=subprocess.DEVNULL)

    def test_the_functions_of_the_last_release_have_their_exact_signatures(self):
        last = (RELEASES / "commits").read_text().split()[-1][:7]
        recorded = lzma.decompress((RELEASES / f"{last}.signatures.xz").read_bytes()).decode()
        self.assertIn("kv::client::Client::call\t", recorded)
        if changes := signatures.changes(recorded, signatures.record(self.directory / "include/kvd")):
            self.fail("\n".join([f"these differ from {last}; give what is new another name:", *changes]))

    def test_all_recorded_declarations_can_still_be_used(self):
        records = sorted(RELEASES.glob("*.declarations.xz"))
        self.assertTrue(records)
        for path in records:
            if errors := breaks(lzma.decompress(path.read_bytes()).decode(), self.directory / "include/kvd"):
                self.fail(f"{path} no longer compiles:\n{errors}")


class Recording(Declarations):
    def test_only_changes_that_break_programs_are_reported(self):
        header = self.directory / "sample.h"
        header.write_text(HEADER)
        recorded = record(self.directory)
        self.assertEqual(breaks(recorded, self.directory), "")
        exact = signatures.record(self.directory)
        for name, edits in (BREAKING | INEXACT | HARMLESS).items():
            with self.subTest(name):
                text = HEADER
                for old, new in zip(edits[::2], edits[1::2], strict=True):
                    self.assertEqual(text.count(old), 1)
                    text = text.replace(old, new)
                header.write_text(text)
                errors = breaks(recorded, self.directory)
                self.assertEqual(bool(errors), name in BREAKING, errors)
                self.assertTrue(not errors or "\n<stdin>:" in f"\n{errors}", f"only the header itself is wrong: {errors}")
                if name not in BREAKING:
                    changes = signatures.changes(exact, signatures.record(self.directory))
                    self.assertEqual(bool(changes), name in INEXACT, changes)


if __name__ == "__main__":
    unittest.main()
