#include "tools/kvctl/transfer/import_decoder.h"

#include <algorithm>
#include <utility>

#include "libraft/base/base64.h"
#include "tools/common/output/text.h"

namespace tools::kvctl {
namespace {

constexpr std::size_t kShownBytesMax = 60;
/// A value of this length in mixed case is hardly valid base64 by chance. A key such as /myApp/db/Host is.
constexpr std::size_t kLongValueBytes = 32;

constexpr std::string_view kHowToMark =
    "write base64 as \"key_b64\" and \"value_b64\", and plain text in lines with only \"key\" and \"value\"";

/// Whether a text has capital letters inside as well as small ones, as base64 has and words and numbers have
/// not. "AA" stands for zero bytes.
bool has_mixed_case(std::string_view text) {
  const auto is_small = [](char c) { return c >= 'a' && c <= 'z'; };
  const auto is_capital = [](char c) { return c >= 'A' && c <= 'Z'; };
  return text.contains("AA") ||
         (std::ranges::any_of(text, is_small) && std::ranges::any_of(text.substr(1), is_capital));
}

std::string describe(std::string_view member, std::string_view text) {
  return "the " + std::string(member) + " " + quote(text.substr(0, kShownBytesMax)) +
         (text.size() > kShownBytesMax ? "..." : "");
}

std::string why_base64(ImportShape shape) {
  if (shape == ImportShape::kConsul) return "\"flags\" marks an export of Consul";
  if (shape == ImportShape::kEtcdDocument) return "\"header\" marks the output of etcdctl";
  return "other objects with \"create_revision\" are base64 from etcdctl";
}

std::unexpected<Failure> not_base64(const std::string& place, const std::string& text, ImportShape shape) {
  return refuse(kExitData, place + ": " + text + " is not base64, but " + why_base64(shape) + "; " +
                               std::string(kHowToMark));
}

}  // namespace

std::string ImportDecoder::Entry::place() const {
  return (line.form.is_whole_line ? "line " : "element ") + std::to_string(number);
}

void ImportDecoder::Occurrences::add(const Entry& entry, std::string_view member, std::string_view found) {
  if (count++ > 0) return;
  place = entry.place();
  text = describe(member, found);
}

void ImportDecoder::Column::add(const Entry& entry, std::string_view member, std::string_view text) {
  if (text.empty()) return;
  ++total;
  const auto bytes = raft::base64_decode(text);
  if (!bytes) return invalid.add(entry, member, text);
  has_padding = has_padding || text.ends_with('=');
  const bool is_mixed = has_mixed_case(text);
  const bool is_long_value = is_mixed && member == "value" && text.size() >= kLongValueBytes;
  // etcdctl and Consul always pad their base64.
  if (text.size() % 4 == 0 && (text.ends_with('=') || is_long_value || printable_text(*bytes) == *bytes))
    return encoded.add(entry, member, text);
  (is_mixed ? unclear : words).add(entry, member, text);
}

bool ImportDecoder::Group::has_plain_additions(ImportShape shape) const {
  const bool has_no_mark = shape == ImportShape::kEtcdOrder || shape == ImportShape::kReordered;
  return has_no_mark && keys.invalid.count > 0 && keys.has_padding &&
         keys.words.count + keys.unclear.count == 0;
}

/// Returns whether the objects of a shape are base64. Those of Consul and of a whole response of etcdctl
/// always are. For the shapes that an edit may have decoded, the keys vote: those that are clearly base64
/// against those that cannot be.
///
/// If the members are in etcdctl's order, one padded key is enough. If all texts are then valid base64, but
/// no key is clearly so, they still count as base64 unless half of the keys or most values look like
/// words. In that case, more values must be clearly base64 than look like words, or the input is refused as
/// ambiguous.
///
/// For example, in etcdctl's order the key "YXBwL3BvcnQ=" is decoded to app/port, and "db.host" is plain text
/// because of its dot. The key "app/port" with the value "5432" can be either, so it is refused unless
/// another line decides.
Outcome<bool> ImportDecoder::decide(ImportShape shape, const Group& group) {
  const Column& keys = group.keys;
  const Column& values = group.values;
  bool is_base64 = shape == ImportShape::kConsul || shape == ImportShape::kEtcdDocument;
  if (shape == ImportShape::kEtcdOrder || shape == ImportShape::kReordered) {
    // A few short keys in plain text are base64 for other text by chance, so the majority counts. Padding is
    // no chance: such a key must not be stored as it stands.
    is_base64 = (keys.encoded.count > 0 && keys.encoded.count >= keys.invalid.count) ||
                (keys.has_padding && shape == ImportShape::kEtcdOrder);
    // kvctl's own output has that shape too once its members are sorted, so without padding, words also
    // count.
    if (shape == ImportShape::kReordered && !keys.has_padding)
      is_base64 = keys.encoded.count > keys.invalid.count + keys.words.count && values.invalid.count == 0;
    const bool can_be_both = !is_base64 && keys.invalid.count == 0 && values.invalid.count == 0;
    if (can_be_both && shape == ImportShape::kEtcdOrder) {
      const bool has_wordy_values = 2 * values.words.count > values.total;
      is_base64 = (2 * keys.words.count < keys.total && !has_wordy_values) ||
                  values.encoded.count > values.words.count;
      const Occurrences& words = keys.words.count > 0 ? keys.words : values.words;
      if (!is_base64)
        return refuse(kExitData, words.place + ": " + words.text +
                                     " can be plain text, or base64 from etcdctl, and no other line decides "
                                     "that; " +
                                     std::string(kHowToMark));
    }
  }
  if (group.has_plain_additions(shape)) return is_base64;
  for (const Column* const column : {&keys, &values}) {
    if (is_base64 && column->invalid.count > 0)
      return not_base64(column->invalid.place, column->invalid.text, shape);
  }
  return is_base64;
}

std::string ImportDecoder::doubt_about(ImportShape shape, const Group& group) {
  const Column& keys = group.keys;
  const Column& values = group.values;
  const auto doubt = [](const Occurrences& found, const std::string& what) {
    const std::string others = found.count > 1 ? " (and " + std::to_string(found.count - 1) + " more)" : "";
    return found.place + ": " + found.text + others + what + "; if that is wrong, " + std::string(kHowToMark);
  };
  if (group.is_base64 == true) {
    const Occurrences& words = keys.words.count > 0 || keys.invalid.count > 0 ? keys.words : values.words;
    const bool is_guess = shape == ImportShape::kEtcdOrder && keys.encoded.count == 0;
    if (words.count == 0 && is_guess && keys.unclear.count > 0)
      return doubt(keys.unclear, " can be plain text, but is decoded to binary data");
    if (words.count == 0) return "";
    return doubt(words,
                 " looks like plain text, but is decoded to binary data, because " + why_base64(shape));
  }
  const std::string as_given = " looks like base64, but is taken as plain text";
  // An export may well have values in base64, but hardly keys too.
  if (shape == ImportShape::kKvctl)
    return keys.seems_encoded() && values.invalid.count == 0 ? doubt(keys.encoded, as_given) : "";
  if (keys.encoded.count > 0) return doubt(keys.encoded, as_given + ", like the other keys");
  return values.seems_encoded() ? doubt(values.encoded, as_given + ", like the keys") : "";
}

Outcome<void> ImportDecoder::add(ImportLine line, std::size_t number) {
  const ImportForm form = line.form;
  Entry entry{std::move(line), number};
  Group& group = group_of(form.shape);
  // One text that is not base64 ends all doubt about kvctl's own format, which need not be examined further.
  const bool is_own = form.shape == ImportShape::kKvctl;
  if (!is_own || group.keys.invalid.count + group.values.invalid.count == 0) {
    if (form.has_raw_key && form.shape != ImportShape::kConsul) group.keys.add(entry, "key", entry.line.key);
    if (form.has_raw_value) group.values.add(entry, "value", entry.line.value);
  }
  if (is_own) group.is_base64 = false;
  if (group.is_base64.has_value() && sample_.empty()) return pass_on(std::move(entry));
  sample_bytes_ += sizeof(entry) + entry.line.key.size() + entry.line.value.size();
  sample_.push_back(std::move(entry));
  return sample_bytes_ < kSampleBytesMax ? Outcome<void>() : release_sample();
}

Outcome<void> ImportDecoder::release_sample() {
  std::vector<Entry> sample = std::exchange(sample_, {});
  sample_bytes_ = 0;
  for (const Entry& entry : sample) {
    const ImportShape shape = entry.line.form.shape;
    Group& group = group_of(shape);
    if (group.is_base64.has_value()) continue;
    TRY_ASSIGN(group.is_base64, decide(shape, group));
  }
  for (Entry& entry : sample) TRY(pass_on(std::move(entry)));
  return {};
}

Outcome<void> ImportDecoder::pass_on(Entry entry) {
  ImportLine& line = entry.line;
  const ImportForm form = line.form;
  const auto decode = [&](std::string_view member, std::string& text) -> Outcome<void> {
    auto bytes = raft::base64_decode(text);
    if (!bytes) return not_base64(entry.place(), describe(member, text), form.shape);
    text = std::move(*bytes);
    return {};
  };
  const Group& group = group_of(form.shape);
  const bool is_addition = group.has_plain_additions(form.shape) && !raft::base64_decode(line.key);
  if (group.is_base64 == true && !is_addition) {
    const bool is_etcds = form.shape != ImportShape::kConsul;
    if (is_etcds && form.has_raw_key) TRY(decode("key", line.key));
    if (form.has_raw_value) TRY(decode("value", line.value));
    if (is_etcds && form.lease_of_etcdctl) {
      line.lease = *form.lease_of_etcdctl;
      line.other_lease = 0;
    }
    ++encodings_.decoded;
  } else if (form.has_raw_value && !line.value.empty() && encodings_.literal++ == 0) {
    encodings_.first_literal = quote(line.key) + " in " + entry.place();
  }
  line.form = {};
  return visit_(std::move(line), entry.number);
}

Outcome<ValueEncodings> ImportDecoder::finish() {
  TRY(release_sample());
  for (std::size_t i = 0; i < groups_.size(); ++i) {
    std::string doubt = doubt_about(static_cast<ImportShape>(i), groups_.at(i));
    if (!doubt.empty()) encodings_.doubts.push_back(std::move(doubt));
  }
  return std::move(encodings_);
}

}  // namespace tools::kvctl
