"""Checks which modules use which: includes and linked libraries must match one table."""

import re

from tree import INCLUDE, ROOT, is_cpp, text, without_comments

# Module: its CMake target, and the modules that it may link. It can also use everything that these link.
MODULES = {
    "libraft/base": ("raft_base", []),
    "libraft/core": ("raft_core", ["raft_base"]),
    "libraft/membership": ("raft_membership", ["raft_base", "raft_core"]),
    "libraft/socket": ("raft_socket", ["raft_base"]),
    "libraft/disk": ("raft_disk", ["raft_base", "raft_core"]),
    "libraft/directory": ("raft_directory", ["raft_disk", "raft_membership"]),
    "libraft/legacy": ("raft_legacy", ["raft_directory"]),
    "libraft/repair": ("raft_repair", ["raft_directory"]),
    "libraft/log": ("raft_log", ["raft_base", "raft_core", "raft_disk"]),
    "libraft/net": ("raft_net", ["raft_base", "raft_core", "raft_socket"]),
    "libraft/replica": ("raft_replica", ["raft_core", "raft_log", "raft_net"]),
    "libraft/cluster": ("raft_cluster", ["raft_directory", "raft_membership", "raft_net", "raft_repair"]),
    "libraft/lifecycle": ("raft_lifecycle", ["raft_cluster", "raft_repair"]),
    "libraft/node": ("raft_node", ["raft_lifecycle", "raft_legacy", "raft_replica"]),
    "libkv/version": ("kv_version", []),
    "libkv/etcd/bbolt": ("kv_bbolt", ["raft_base"]),
    "libkv/mvcc": ("kv_mvcc", ["raft_base", "raft_core", "raft_disk"]),
    "libkv/watch": ("kv_watch", ["raft_base", "kv_mvcc"]),
    "libkv/snapshot": ("kv_snapshot", ["raft_base", "raft_core", "raft_disk", "kv_lease", "kv_mvcc"]),
    "libkv/lease": ("kv_lease", ["raft_base", "kv_mvcc"]),
    "libkv/session": ("kv_session", ["raft_base", "kv_mvcc"]),
    "libkv/auth": ("kv_auth", ["raft_base", "kv_mvcc"]),
    "libkv/machine": ("kv_machine", ["raft_base", "raft_core", "raft_disk", "raft_log", "raft_membership", "kv_auth", "kv_lease", "kv_mvcc", "kv_session", "kv_snapshot"]),
    "libkv/salvage": ("kv_salvage", ["raft_base", "raft_core", "raft_disk", "raft_log", "kv_auth", "kv_backup", "kv_lease", "kv_machine", "kv_mvcc", "kv_snapshot"]),
    "libkv/etcd": ("kv_etcd", ["raft_base", "raft_core", "raft_disk", "kv_auth", "kv_bbolt", "kv_lease", "kv_machine", "kv_mvcc", "kv_proto", "kv_snapshot"]),
    "libkv/server": ("kv_server", ["raft_base", "raft_cluster", "raft_core", "raft_replica", "kv_mvcc", "kv_auth", "kv_lease", "kv_session", "kv_machine", "kv_watch"]),
    "libkv/rpc": ("kv_rpc", ["raft_base", "raft_socket"]),
    "libkv/api/proto": ("kv_proto", []),
    "libkv/json": ("kv_json", ["raft_base", "kv_proto"]),
    "libkv/client": ("kv_client", ["raft_base", "kv_proto", "kv_rpc"]),
    "libkv/api": ("kv_api", ["raft_base", "kv_proto", "kv_rpc", "kv_server", "kv_machine", "kv_auth", "kv_etcd", "kv_lease", "kv_mvcc", "kv_session", "kv_snapshot", "kv_version", "kv_watch"]),
    "libkv/gateway": ("kv_gateway", ["kv_api", "kv_json"]),
    "libkv/directory": ("kv_directory", ["raft_directory", "raft_disk", "raft_membership"]),
    "libkv/legacy": ("kv_legacy", ["kv_directory", "kv_machine", "raft_repair"]),
    "libkv/backup": ("kv_backup", ["raft_base", "raft_core", "raft_disk", "raft_log", "kv_directory", "kv_machine", "kv_snapshot"]),
    "libkv/move": ("kv_move", ["kv_api", "kv_directory"]),
    "libkv/member": ("kv_member", ["kv_backup", "kv_client", "kv_directory", "kv_gateway", "kv_legacy", "kv_move", "raft_lifecycle"]),
    "tools/common": ("tools_common", ["raft_base", "kv_client", "kv_json", "kv_version"]),
    "tools/backups": ("tools_backups", ["kv_backup", "kv_etcd", "kv_member", "kv_salvage", "tools_common"]),
    "tools/backups/service": ("tools_backup_service", ["tools_backup_steps"]),
    "tools/backups/service/steps": ("tools_backup_steps", ["tools_backups"]),
}
# Further targets in the folders of modules, for code that goes into another shared library.
PARTS = {"raft_socket_plain", "kv_rpc_tls_loader"}
# These modules use the data types of core, but not the algorithm.
CORE_TYPE_HEADERS = {f"libraft/core/{name}.h" for name in ("types", "message", "membership", "status", "describe")}
CORE_TYPES_ONLY = ("libraft/disk", "libraft/log", "libraft/membership", "libraft/net")
# Only these starts may include what converts the data of older releases.
STARTS = {"libkv/member/member.cc", "libkv/member/participant.cc", "libraft/node/node_participant.cc"}
# Within a module: a header, and the files below it, which must not include it.
UPPER_HEADERS = {"tools/backups/backups.h": ("tools/backups/input.", "tools/backups/place.")}
# Defines the macro that marks the exports of a library. All modules of the library may include it.
EXPORT = "export.h"
# External libraries: the beginning of their includes, and the target that must be linked.
EXTERNAL_LIBRARIES = {
    "leveldb/": "leveldb::leveldb",
    "boost/": "Boost::",
    "nghttp2/": "PkgConfig::NGHTTP2",
    "openssl/": "OpenSSL::",
    "google/protobuf/": "protobuf::libprotobuf",
    "absl/": "protobuf::libprotobuf",
    "spdlog/": "spdlog::spdlog",
    "prometheus/": "prometheus-cpp::core",
    "xxhash.h": "PkgConfig::XXHASH",
    "lz4.h": "PkgConfig::LZ4",
    "zstd.h": "PkgConfig::ZSTD",
    "zlib.h": "ZLIB::ZLIB",
    "crypt.h": "PkgConfig::CRYPT",
    "yaml-cpp/": "PkgConfig::YAML",
}
PURE = ("libraft/core/", "libraft/lifecycle/bootstrap_protocol.", "libraft/lifecycle/stage.", "libraft/membership/", "libraft/repair/", "libkv/mvcc/", "libkv/watch/", "libkv/lease/", "libkv/session/", "libkv/auth/", "libkv/machine/", "libraft/replica/replica.", "tools/backups/service/steps/")
IMPURE_INCLUDES = {
    "atomic", "barrier", "condition_variable", "ctime", "filesystem", "fstream", "future", "iostream", "latch",
    "mutex", "random", "semaphore", "shared_mutex", "stop_token", "thread", "time.h", "unistd.h", "pthread.h",
}
IMPURE_CALLS = re.compile(
    r"::now\s*\(|\bstd::(?:cout|cerr|clog|rand|random_device|this_thread|getenv|time)\b"
    r"|(?<![\w.:>])(?:rand|getenv|sleep|usleep|clock_gettime|gettimeofday|printf|fprintf|abort|exit)\s*\("
)
LINKS = re.compile(r"\bkvd_(?:module|tool)\s*\(\s*(\w+)(.*?)\)", re.DOTALL)


def module_of(path: str) -> str | None:
    """Returns the module that contains a file: the longest match."""
    found = [module for module in MODULES if path.startswith(module + "/")]
    return max(found, key=len) if found else None


def link_lists() -> dict:
    """Returns what each target links, according to its CMakeLists.txt."""
    lists = {}
    for cmake in [*ROOT.glob("lib*/**/CMakeLists.txt"), *ROOT.glob("tools/**/CMakeLists.txt")]:
        source = re.sub(r"#[^\n]*", "", cmake.read_text(encoding="utf-8"))
        for name, body in LINKS.findall(source):
            words = body.split()
            lists[name] = words[words.index("LINKS") + 1 :] if "LINKS" in words else []
    # Generated code does not use kvd_module, as it is compiled without warnings.
    lists["kv_proto"] = ["protobuf::libprotobuf"]
    return lists


def reach(target: str, lists: dict) -> set:
    """Returns everything that a target links, directly or through others."""
    seen, todo = set(), [target]
    while todo:
        for link in lists.get(todo.pop(), []):
            if link not in seen:
                seen.add(link)
                todo.append(link)
    return seen


def check_links(lists: dict) -> list:
    errors = []
    targets = {target for target, _ in MODULES.values()}
    for module, (target, permitted) in MODULES.items():
        for link in lists.get(target, []):
            if link in targets and link not in permitted:
                errors.append(f"{module}/CMakeLists.txt: {target} links {link}; it may link {', '.join(permitted)}")
    for name in lists:
        if name.startswith(("raft_", "kv_", "tools_")) and name not in targets | PARTS:
            errors.append(f"{name} is a module that tests/tidy/modules.py does not know")
    return errors


def check_folders(lists: dict) -> list:
    """A module in the folder of another must not link a user of that one, or the folders would use each other."""
    errors = []
    for outer, (outer_target, _) in MODULES.items():
        inside = {module: target for module, (target, _) in MODULES.items() if module.startswith(outer + "/")}
        users = {target for module, (target, _) in MODULES.items() if module not in inside and outer_target in reach(target, lists)}
        for module, target in inside.items():
            errors += [f"{module}: links {user}, which uses {outer}; move it out of that folder"
                       for user in sorted(users & reach(target, lists))]
    return errors


def check_upper_headers(paths: list) -> list:
    return [f"{path}: includes {included}, which is built on it"
            for path in filter(is_cpp, paths) for _, included in INCLUDE.findall(text(path))
            if path.startswith(UPPER_HEADERS.get(included, ()))]


def check_includes(paths: list, lists: dict) -> list:
    errors = []
    directories = {target: module for module, (target, _) in MODULES.items()}
    for path in filter(is_cpp, paths):
        module = module_of(path)
        if module is None:
            continue
        within = reach(MODULES[module][0], lists)
        modules = {module} | {directories[link] for link in within if link in directories}
        for quote, included in INCLUDE.findall(text(path)):
            errors += [f"{path}: includes {included}, {why}" for why in _violations(included, quote, module, modules, within)]
    return errors


def _violations(included: str, quote: str, module: str, modules: set, within: set):
    top = included.split("/")[0]
    if included == f"{top}/{EXPORT}" and module.startswith(f"{top}/"):
        return
    if top in ("libraft", "libkv", "tools"):
        other = module_of(included)
        if other not in modules:
            yield f"which {module} does not link"
        if module in CORE_TYPES_ONLY and other == "libraft/core" and included not in CORE_TYPE_HEADERS:
            yield f"but {module} may use only the data types of core: types, message, membership, describe"
    elif top == "tests":
        yield "but nothing that ships may include tests"
    elif quote == '"':
        yield "which does not begin at the root"
    else:
        for beginning, link in EXTERNAL_LIBRARIES.items():
            if included.startswith(beginning) and not any(known.startswith(link) for known in within):
                yield f"but {module} does not link {link}"


def check_tools(paths: list) -> list:
    """Libraries must not include headers of tools, and a tool must not include those of another tool."""
    errors = []
    for path in filter(is_cpp, paths):
        for _, included in INCLUDE.findall(text(path)):
            if not included.startswith("tools/"):
                continue
            mine, theirs = path.split("/")[1], included.split("/")[1]
            if path.startswith("lib"):
                errors.append(f"{path}: includes {included}: the libraries do not know the tools")
            elif path.startswith("tools/") and theirs not in (mine, "backups", "common"):
                errors.append(f"{path}: includes {included} of another tool")
    return errors


def check_legacy(paths: list) -> list:
    users = [path for path in filter(is_cpp, paths) if path.startswith(("lib", "tools/")) and "/legacy/" not in path and path not in STARTS]
    return [f"{path}: includes {included}, which only a start may"
            for path in users for _, included in INCLUDE.findall(text(path)) if "/legacy/" in included]


def check_purity(paths: list, allowed) -> list:
    errors = []
    for path in filter(is_cpp, paths):
        if not path.startswith(PURE):
            continue
        source = text(path)
        impure = [name for _, name in INCLUDE.findall(source) if name in IMPURE_INCLUDES]
        impure += [found.strip() for found in IMPURE_CALLS.findall(without_comments(source))]
        if impure and not allowed.permits("purity", path):
            errors.append(f"{path}: must be pure, but uses {', '.join(sorted(set(impure)))}")
    return errors


def check(paths: list, allowed) -> list:
    lists = link_lists()
    errors = check_links(lists) + check_folders(lists) + check_includes(paths, lists) + check_upper_headers(paths)
    return errors + check_tools(paths) + check_legacy(paths) + check_purity(paths, allowed)
