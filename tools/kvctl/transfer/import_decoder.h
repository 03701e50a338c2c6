// Decides whether the members "key" and "value" in the input of import are base64, and decodes them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/common/cli/outcome.h"
#include "tools/kvctl/transfer/import_line.h"

namespace tools::kvctl {

/// Passes the objects of an input on, decoded and in their order.
///
/// A single line cannot tell whether it is base64: "app/port" and "5432" are valid base64 too, and jq keeps
/// the structure of an object when it decodes its members. So all objects of one shape are decoded in the
/// same way, which is decided from a sample of them before the first is passed on. The sample is the whole
/// input unless that exceeds kSampleBytesMax. A later object that contradicts the decision is an error or
/// causes a warning. An input can have several shapes, as when the outputs of two programs are concatenated.
/// A key that is no valid base64 needs no decision, so such lines may stand among clearly encoded ones.
class ImportDecoder {
 public:
  static constexpr std::size_t kSampleBytesMax = 8U << 20U;

  /// `visit` must outlive the decoder.
  explicit ImportDecoder(const ImportVisitor& visit) : visit_(visit) {}

  /// Both fail with kExitData if the input is ambiguous or not base64 where it has to be, and with the
  /// failures of the visitor.
  Outcome<void> add(ImportLine line, std::size_t number);
  /// Passes on the objects that were held back.
  Outcome<ValueEncodings> finish();

 private:
  struct Entry {
    ImportLine line;
    std::size_t number = 0;

    [[nodiscard]] std::string place() const;
  };

  /// How many texts there were of some kind, and the place and text of the first.
  struct Occurrences {
    std::uint64_t count = 0;
    std::string place;
    std::string text;

    void add(const Entry& entry, std::string_view member, std::string_view found);
  };

  /// The keys, or the values, of one shape.
  struct Column {
    std::uint64_t total = 0;
    Occurrences invalid;  // not base64
    Occurrences words;    // valid base64, but more like plain text
    Occurrences unclear;  // binary data in base64, or a name in mixed case
    Occurrences encoded;  // hardly anything but base64
    bool has_padding = false;

    void add(const Entry& entry, std::string_view member, std::string_view text);
    [[nodiscard]] bool seems_encoded() const { return invalid.count == 0 && 2 * encoded.count > total; }
  };

  struct Group {
    Column keys;
    Column values;
    std::optional<bool> is_base64;

    /// Whether lines in plain text were added to base64, and each key shows which of the two its line is.
    [[nodiscard]] bool has_plain_additions(ImportShape shape) const;
  };

  static Outcome<bool> decide(ImportShape shape, const Group& group);
  static std::string doubt_about(ImportShape shape, const Group& group);
  Group& group_of(ImportShape shape) { return groups_.at(static_cast<std::size_t>(shape)); }
  Outcome<void> release_sample();
  Outcome<void> pass_on(Entry entry);

  const ImportVisitor& visit_;
  ValueEncodings encodings_;
  std::array<Group, static_cast<std::size_t>(ImportShape::kReordered) + 1> groups_;
  std::vector<Entry> sample_;
  std::size_t sample_bytes_ = 0;
};

}  // namespace tools::kvctl
