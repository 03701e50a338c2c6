#!/usr/bin/env python3
"""A program can embed a member with the installed libraries. KVD_BIN_DIR selects the build."""

import re
import tempfile
import unittest
from pathlib import Path

from install_test import ROOT, bin_dir, free_port, run

# A function that is declared but not defined, at the given indentation.
DECLARATION = r"^{}(?!.*(?:_EXPORT|virtual|using|static_assert|extern|friend))[\w\[~][^=;{{(\n]*\w\([^;{{]*\)(?: const)?;"


class EmbeddingTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.work = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="kvd-embedding-")))
        cls.prefix = cls.work / "usr"
        for component in ("libraft", "libraft-dev", "libkv", "libkv-dev"):
            run("cmake", "--install", bin_dir().parent, "--prefix", cls.prefix, "--component", component)

    def test_the_example_keeps_its_data_where_the_tools_can_read_it(self):
        build, data = self.work / "build", self.work / "my data"
        run("cmake", "-S", ROOT / "libkv/example", "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={self.prefix}")
        run("cmake", "--build", build, "--target", "member")
        url = f"http://127.0.0.1:{free_port()}"
        for start in (1, 2, 3):
            self.assertEqual(run(build / "member", data, url), f"start {start} is revision {start + 1}\n")
        self.assertEqual(run(bin_dir() / "kvwal", "dump", data).count("starts"), 3)

    def test_the_functions_of_installed_headers_are_exported(self):
        headers = [path for path in self.prefix.rglob("*.h") if not path.name.endswith(".pb.h")]
        self.assertIn("read_view.h", [path.name for path in headers])
        hidden = []
        for header in headers:
            source = re.sub(r"//.*|(?<=\w)\n(?=\w+\()", " ", header.read_text())  # comments, and breaks after a type
            hidden += re.findall(DECLARATION.format(""), source, re.M)
            for body in re.findall(r"^(?:class|struct) (?!\w+_EXPORT)[^;{]*\{\n(.*?)^(?: private:|\};)", source, re.M | re.S):
                hidden += re.findall(DECLARATION.format("  "), body, re.M)
        self.assertEqual(hidden, [])


if __name__ == "__main__":
    unittest.main()
