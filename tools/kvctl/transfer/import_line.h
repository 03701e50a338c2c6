// One line in the format of export and import: {"key":…,"value":…}, or key_b64 and value_b64 in base64.
#pragma once

#include <cstdint>
#include <functional>
#include <istream>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/common/cli/outcome.h"

namespace tools::kvctl {

/// What the structure of an object says about the program that has written it.
enum class ImportShape : std::uint8_t {
  kKvctl,         ///< plain text
  kConsul,        ///< has "flags": the value is base64
  kEtcdDocument,  ///< is in a response with a header: the key and the value are base64
  kEtcdOrder,     ///< has no header, but the members are in etcdctl's order
  kReordered,     ///< has revisions, in an order that neither etcdctl nor kvctl writes
};

/// How an object was written. Only ImportDecoder needs it, and resets it.
struct ImportForm {
  ImportShape shape = ImportShape::kKvctl;
  bool has_raw_key = false;  ///< it is from "key", and may still be base64
  bool has_raw_value = false;
  bool is_whole_line = false;                    ///< and not an element of a list
  std::optional<std::int64_t> lease_of_etcdctl;  ///< an ID in a string, read as etcdctl means it

  bool operator==(const ImportForm&) const = default;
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
  ImportForm form{};

  bool operator==(const ImportLine&) const = default;
};

/// How the members "value" of an input were read. If both ways occur, an edit has probably removed what marks
/// some as base64.
struct ValueEncodings {
  std::uint64_t decoded = 0;
  std::uint64_t literal = 0;
  std::string first_literal;        ///< its key and its place
  std::vector<std::string> doubts;  ///< warnings about texts that may have been decoded wrongly
  bool has_input = false;
  std::set<std::string> ignored;  ///< the first few names of members that have no meaning for an import
};

/// Gets a key and the number of its line, or in a document its position.
using ImportVisitor = std::function<Outcome<void>(ImportLine, std::size_t)>;

/// Reads JSON Lines, arrays of the same objects, and the output of `etcdctl get -w json`. The objects of
/// etcdctl and Consul, which have base64 in "key" or "value", are recognized by ImportDecoder. Ignores
/// revisions and the like. The text of a failure says where the input is wrong.
Outcome<ValueEncodings> read_import(std::istream& in, const ImportVisitor& visit);

}  // namespace tools::kvctl
