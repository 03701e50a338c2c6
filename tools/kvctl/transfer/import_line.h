// One line in the format of export and import: {"key":…,"value":…}, or key_b64 and value_b64 in base64.
#pragma once

#include <cstdint>
#include <functional>
#include <istream>
#include <optional>
#include <set>
#include <string>

#include "tools/common/cli/outcome.h"

namespace tools::kvctl {

/// The programs whose output can be imported. They differ in which members are base64.
enum class ImportFormat : std::uint8_t {
  kKvctl,    ///< none. Its mark is "format":"kvctl", which only objects with revisions need.
  kEtcdctl,  ///< "key" and "value". Its mark is the "header" of the document.
  kConsul,   ///< "value". Its mark is a number in "flags".
};

struct ImportLine {
  std::string key;
  std::string value;
  bool had_lease = false;        ///< the key was attached to a lease
  std::int64_t lease = 0;        ///< its ID, if that is known
  std::int64_t ttl = 0;          ///< of the lease, in seconds; 0: not known
  bool had_flags = false;        ///< Consul has stored a number with the key
  bool lease_ended = false;      ///< before the key was exported
  std::int64_t other_lease = 0;  ///< the less likely meaning of an ID that can be decimal or hexadecimal

  bool operator==(const ImportLine&) const = default;
};

/// The first few names of members that have no meaning for an import.
using IgnoredMembers = std::set<std::string>;

/// Gets a key and the number of its line, or in a document its position.
using ImportVisitor = std::function<Outcome<void>(ImportLine, std::size_t)>;

/// Reads JSON Lines, arrays of the same objects, and the output of `etcdctl get -w json`. Ignores revisions
/// and the like. The text of a failure says where the input is wrong.
///
/// "app/port" and "5432" are valid base64, so the texts cannot tell the format. It follows from `format`, or
/// else from the mark of each object. An object without a mark is plain text, unless it may have lost one: it
/// is refused if it has revisions, or stands among objects in base64.
Outcome<IgnoredMembers> read_import(std::istream& in, const ImportVisitor& visit,
                                    std::optional<ImportFormat> format = std::nullopt);

}  // namespace tools::kvctl
