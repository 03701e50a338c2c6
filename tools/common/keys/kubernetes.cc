#include "tools/common/keys/kubernetes.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "libraft/base/base64.h"
#include "libraft/base/text.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"

namespace tools {
namespace {

using google::protobuf::UnknownField;
using google::protobuf::UnknownFieldSet;

constexpr std::string_view kObjectMagic("k8s\0", 4);
constexpr std::string_view kEncryptedMagic = "k8s:enc:";
constexpr int kObjectDepthMax = 32;
constexpr int kObjectFieldsMax = 100'000;

/// What is known about a field: its type, or the message that it contains.
enum class Shape : std::uint8_t {
  kUnknown,
  kString,
  kBoolean,
  kTime,
  kMap,  ///< repeated pairs of a name and a string
  kMetadata,
  kOwner,
  kManager,
  kManagedFields,
  kTypeMeta,
  // Objects, by what follows their metadata.
  kObject,
  kSpecAndStatus,
  kConfigMap,
  kSecret,
  kLease,
  kLeaseSpec,
};

struct KnownField {
  Shape parent;
  int number;
  std::string_view name;
  Shape shape = Shape::kString;
  bool is_list = false;
};

/// From generated.proto in k8s.io/apimachinery and k8s.io/api. Kubernetes never changes these numbers.
constexpr auto kKnownFields = [] {
  using enum Shape;
  return std::to_array<KnownField>({
      {kTypeMeta, 1, "apiVersion"},
      {kTypeMeta, 2, "kind"},
      {kObject, 1, "metadata", kMetadata},
      {kSpecAndStatus, 2, "spec", kUnknown},
      {kSpecAndStatus, 3, "status", kUnknown},
      {kConfigMap, 2, "data", kMap},
      {kConfigMap, 3, "binaryData", kMap},
      {kConfigMap, 4, "immutable", kBoolean},
      {kSecret, 2, "data", kMap},
      {kSecret, 3, "type"},
      {kSecret, 5, "immutable", kBoolean},
      {kLease, 2, "spec", kLeaseSpec},
      {kLeaseSpec, 1, "holderIdentity"},
      {kLeaseSpec, 2, "leaseDurationSeconds", kUnknown},
      {kLeaseSpec, 3, "acquireTime", kTime},
      {kLeaseSpec, 4, "renewTime", kTime},
      {kLeaseSpec, 5, "leaseTransitions", kUnknown},
      {kMetadata, 1, "name"},
      {kMetadata, 2, "generateName"},
      {kMetadata, 3, "namespace"},
      {kMetadata, 4, "selfLink"},
      {kMetadata, 5, "uid"},
      {kMetadata, 6, "resourceVersion"},
      {kMetadata, 7, "generation", kUnknown},
      {kMetadata, 8, "creationTimestamp", kTime},
      {kMetadata, 9, "deletionTimestamp", kTime},
      {kMetadata, 10, "deletionGracePeriodSeconds", kUnknown},
      {kMetadata, 11, "labels", kMap},
      {kMetadata, 12, "annotations", kMap},
      {kMetadata, 13, "ownerReferences", kOwner, true},
      {kMetadata, 14, "finalizers", kString, true},
      {kMetadata, 17, "managedFields", kManager, true},
      {kOwner, 1, "kind"},
      {kOwner, 3, "name"},
      {kOwner, 4, "uid"},
      {kOwner, 5, "apiVersion"},
      {kOwner, 6, "controller", kBoolean},
      {kOwner, 7, "blockOwnerDeletion", kBoolean},
      {kManager, 1, "manager"},
      {kManager, 2, "operation"},
      {kManager, 3, "apiVersion"},
      {kManager, 4, "time", kTime},
      {kManager, 6, "fieldsType"},
      {kManager, 7, "fieldsV1", kManagedFields},
      {kManager, 8, "subresource"},
      {kManagedFields, 1, "raw"},
  });
}();

Shape shape_of_kind(std::string_view kind) {
  constexpr auto kWithSpec = std::to_array<std::string_view>(
      {"CronJob", "DaemonSet", "Deployment", "HorizontalPodAutoscaler", "Ingress", "Job", "Namespace",
       "NetworkPolicy", "Node", "PersistentVolume", "PersistentVolumeClaim", "Pod", "PodDisruptionBudget",
       "ReplicaSet", "ReplicationController", "ResourceQuota", "Service", "StatefulSet"});
  if (kind == "ConfigMap") return Shape::kConfigMap;
  if (kind == "Secret") return Shape::kSecret;
  if (kind == "Lease") return Shape::kLease;
  return std::ranges::count(kWithSpec, kind) > 0 ? Shape::kSpecAndStatus : Shape::kObject;
}

KnownField find_field(Shape parent, int number) {
  const bool is_object = parent >= Shape::kObject && parent <= Shape::kLease;
  if (is_object && number == 1) parent = Shape::kObject;
  const auto* const found = std::ranges::find_if(kKnownFields, [&](const KnownField& field) {
    return field.parent == parent && field.number == number;
  });
  return found != kKnownFields.end() ? *found : KnownField{parent, number, "", Shape::kUnknown};
}

/// A value as in JSON.
struct Decoded {
  enum class Type : std::uint8_t { kString, kNumber, kBoolean, kObject, kList };

  Type type = Type::kObject;
  std::string name;  // in the parent, if that is an object
  std::string text;
  std::int64_t number = 0;
  std::vector<Decoded> children;
};

bool is_text(const std::string& bytes) {
  return printable_text(bytes) == bytes;
}

Decoded decoded_string(const std::string& bytes) {
  return {.type = Decoded::Type::kString,
          .text = is_text(bytes) ? bytes : "base64:" + raft::base64_encode(bytes)};
}

/// Returns the last field with this number and type, or null.
const UnknownField* field_in(const UnknownFieldSet& fields, int number, UnknownField::Type type) {
  for (int i = fields.field_count() - 1; i >= 0; --i) {
    if (fields.field(i).number() == number && fields.field(i).type() == type) return &fields.field(i);
  }
  return nullptr;
}

std::string bytes_in(const UnknownFieldSet& fields, int number) {
  const UnknownField* const field = field_in(fields, number, UnknownField::TYPE_LENGTH_DELIMITED);
  return field != nullptr ? std::string(field->length_delimited()) : "";
}

/// Decodes one object.
class ObjectDecoder {
 public:
  std::optional<Decoded> decode(std::string_view value) {
    UnknownFieldSet envelope;
    UnknownFieldSet type;
    if (!parse(value, envelope) || !parse(bytes_in(envelope, 1), type) || bytes_in(type, 2).empty())
      return std::nullopt;
    Decoded object = message(type, Shape::kTypeMeta, 0);
    const std::string raw = bytes_in(envelope, 2);
    if (UnknownFieldSet fields; parse(raw, fields)) {
      for (Decoded& child : message(fields, shape_of_kind(bytes_in(type, 2)), 0).children)
        object.children.push_back(std::move(child));
    } else {
      object.children.emplace_back(decoded_string(raw)).name = "raw";
    }
    return object;
  }

 private:
  /// Refuses groups: Kubernetes has none, but many texts look like them.
  bool parse(std::string_view bytes, UnknownFieldSet& fields) {
    if (fields_ >= kObjectFieldsMax || !std::in_range<int>(bytes.size()) ||
        !fields.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
      return false;
    fields_ += std::min(fields.field_count(), kObjectFieldsMax);
    for (int i = 0; i < fields.field_count(); ++i) {
      if (fields.field(i).type() == UnknownField::TYPE_GROUP) return false;
    }
    return fields_ < kObjectFieldsMax;
  }

  Decoded message(const UnknownFieldSet& fields, Shape shape, int depth) {
    std::map<int, std::vector<const UnknownField*>> by_number;
    for (int i = 0; i < fields.field_count(); ++i)
      by_number[fields.field(i).number()].push_back(&fields.field(i));
    Decoded object;
    for (const auto& [number, all] : by_number) {
      const KnownField known = find_field(shape, number);
      const bool is_repeated = known.is_list || all.size() > 1;
      // Kubernetes also writes the fields that are not set.
      if (!is_repeated && all[0]->type() == UnknownField::TYPE_LENGTH_DELIMITED &&
          all[0]->length_delimited().empty())
        continue;
      Decoded child{.type = known.shape == Shape::kMap ? Decoded::Type::kObject : Decoded::Type::kList};
      for (const UnknownField* const one : all) child.children.push_back(field(*one, known.shape, depth + 1));
      if (!is_repeated && known.shape != Shape::kMap) child = Decoded(std::move(child.children[0]));
      child.name = known.name.empty() ? std::to_string(number) : std::string(known.name);
      object.children.push_back(std::move(child));
    }
    return object;
  }

  Decoded field(const UnknownField& value, Shape shape, int depth) {
    if (value.type() == UnknownField::TYPE_LENGTH_DELIMITED)
      return delimited(std::string(value.length_delimited()), shape, depth);
    const std::uint64_t number = value.type() == UnknownField::TYPE_VARINT    ? value.varint()
                                 : value.type() == UnknownField::TYPE_FIXED32 ? value.fixed32()
                                                                              : value.fixed64();
    return {.type = shape == Shape::kBoolean ? Decoded::Type::kBoolean : Decoded::Type::kNumber,
            .number = static_cast<std::int64_t>(number)};
  }

  Decoded delimited(const std::string& bytes, Shape shape, int depth) {
    // A message of strings can look like text. It begins with a newline, which is the tag of field 1.
    const bool is_string =
        shape == Shape::kString || (shape == Shape::kUnknown && !bytes.starts_with('\n') && is_text(bytes));
    UnknownFieldSet fields;
    if (is_string || depth > kObjectDepthMax || !parse(bytes, fields)) return decoded_string(bytes);
    if (shape == Shape::kMap) {
      Decoded entry = decoded_string(bytes_in(fields, 2));
      entry.name = bytes_in(fields, 1);
      return entry;
    }
    constexpr std::uint64_t kYear10000 = 253'402'300'800;
    const UnknownField* const seconds = field_in(fields, 1, UnknownField::TYPE_VARINT);
    if (shape == Shape::kTime && seconds != nullptr && seconds->varint() < kYear10000) {
      const UnknownField* const nanoseconds = field_in(fields, 2, UnknownField::TYPE_VARINT);
      const std::uint64_t fraction = nanoseconds != nullptr ? nanoseconds->varint() / 1'000'000 % 1000 : 0;
      return decoded_string(format_timestamp(seconds->varint() * 1000 + fraction));
    }
    return message(fields, shape, depth);
  }

  int fields_ = 0;  // parsed so far
};

std::optional<Decoded> decode_object(std::string_view value) {
  if (value.starts_with(kObjectMagic)) return ObjectDecoder().decode(value.substr(kObjectMagic.size()));
  if (!value.starts_with(kEncryptedMagic)) return std::nullopt;
  // k8s:enc:PROVIDER:VERSION:KEY-NAME:CIPHERTEXT
  value = value.substr(kEncryptedMagic.size(), 256);
  Decoded encrypted{.name = "encrypted"};
  for (const char* const name : {"provider", "version", "key"}) {
    const auto colon = value.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    encrypted.children.emplace_back(decoded_string(std::string(value.substr(0, colon)))).name = name;
    value.remove_prefix(colon + 1);
  }
  return Decoded{.children = {encrypted}};
}

void write_json(JsonWriter& json, const Decoded& value) {
  switch (value.type) {
    case Decoded::Type::kString:
      json.string(value.text);
      return;
    case Decoded::Type::kNumber:
      json.number(value.number);
      return;
    case Decoded::Type::kBoolean:
      json.boolean(value.number != 0);
      return;
    case Decoded::Type::kObject:
      json.begin_object();
      for (const Decoded& child : value.children) write_json(json.key(child.name), child);
      json.end_object();
      return;
    case Decoded::Type::kList:
      json.begin_array();
      for (const Decoded& child : value.children) write_json(json, child);
      json.end_array();
  }
}

/// Quotes everything that YAML could read as something else.
std::string yaml_string(const std::string& text) {
  constexpr auto kKeywords =
      std::to_array<std::string_view>({"true", "false", "null", "yes", "no", "on", "off", "y", "n"});
  const std::string lower = raft::lower_case(text);
  const bool is_plain =
      !lower.empty() && lower[0] >= 'a' && std::ranges::count(kKeywords, lower) == 0 &&
      lower.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_./") == std::string::npos;
  return is_plain ? text : quote(text);
}

/// Appends the children of an object or a list, the first of them to the current line.
void append_yaml(std::string& out, const Decoded& parent, const std::string& indent) {
  const bool is_list = parent.type == Decoded::Type::kList;
  for (const Decoded& child : parent.children) {
    if (&child != parent.children.data()) out += '\n' + indent;
    const bool is_number =
        !child.name.empty() && child.name.find_first_not_of("0123456789") == std::string::npos;
    out += is_list ? "-" : (is_number ? child.name : yaml_string(child.name)) + ':';
    if (!child.children.empty()) {
      out += is_list ? " " : '\n' + indent + "  ";
      append_yaml(out, child, indent + "  ");
    } else if (child.type == Decoded::Type::kString) {
      out += ' ' + yaml_string(child.text);
    } else {
      JsonWriter json;
      write_json(json, child);
      out += ' ' + json.text();
    }
  }
}

}  // namespace

std::optional<std::string> kubernetes_yaml(std::string_view value) {
  const auto object = decode_object(value);
  if (!object) return std::nullopt;
  std::string out;
  append_yaml(out, *object, "");
  return out;
}

std::optional<std::string> kubernetes_json(std::string_view value) {
  const auto object = decode_object(value);
  if (!object) return std::nullopt;
  JsonWriter json;
  write_json(json, *object);
  return json.take();
}

void write_decoded(JsonWriter& json, std::string_view value, std::string_view name) {
  if (const auto object = decode_object(value)) write_json(json.key(name), *object);
}

}  // namespace tools
