#include "libraft/socket/pem_text.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <vector>

#include "libraft/base/file_text.h"

namespace raft {
namespace {

constexpr std::string_view kPemBegin = "-----BEGIN ";
constexpr std::string_view kPemEnd = "-----END ";
constexpr std::string_view kPemDashes = "-----";
constexpr std::string_view kPemBlanks = " \t\r\n";
constexpr std::size_t kPemLineBytes = 64;
/// The ends of the labels of what can be read, or can stand beside it in a file.
constexpr auto kPemLabels =
    std::to_array<std::string_view>({"CERTIFICATE", "X509 CRL", " KEY", "PARAMETERS", "CERTIFICATE REQUEST"});

struct PemBlock {
  std::string label;     ///< such as "CERTIFICATE"
  std::size_t line = 0;  ///< where it begins
  std::string headers;   ///< of an encrypted key, each with its line feed
  std::string base64;
};
using PemBlocks = std::vector<PemBlock>;

bool is_binary_byte(char c) {
  return static_cast<unsigned char>(c) < '\t';
}

std::string_view without_padding(std::string_view line) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  while (!line.empty() && (kPemBlanks.contains(line.front()) || line.starts_with(kByteOrderMark)))
    line.remove_prefix(line.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 1);
  return line.substr(0, line.find_last_not_of(kPemBlanks) + 1);
}

/// If `line` begins with `marker`, a label and dashes: removes these, and returns the label.
std::optional<std::string> take_label(std::string_view& line, std::string_view marker) {
  const std::size_t end = line.find(kPemDashes, marker.size());
  if (!line.starts_with(marker) || end == std::string_view::npos) return std::nullopt;
  std::string label(line.substr(marker.size(), end - marker.size()));
  line.remove_prefix(end + kPemDashes.size());
  return label;
}

std::unexpected<std::string> bad_pem_block(std::size_t line) {
  return std::unexpected("the PEM block at line " + std::to_string(line) + " is damaged or incomplete");
}

/// A line can have parts of several blocks, because a file that was appended to may have lacked its last line
/// feed. Text between the blocks is skipped, unless it has a remnant of a block or is binary.
std::expected<PemBlocks, std::string> split_pem(std::string_view text) {
  PemBlocks blocks;
  bool is_inside = false;
  bool is_disabled = false;  // by a number sign before the first line of the block
  for (std::size_t number = 1; !text.empty(); ++number) {
    std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    if (std::ranges::any_of(line, is_binary_byte))
      return std::unexpected("line " + std::to_string(number) + " is not text; convert that part to PEM");
    while (!(line = without_padding(line)).empty()) {
      if (!is_inside && line.starts_with('#')) {
        if (line.contains(kPemEnd)) is_disabled = false;
        is_disabled |= line.find(kPemBegin) == line.find_first_not_of("# \t") && line.contains(kPemBegin);
        line = {};
      } else if (const auto begun = is_inside ? std::nullopt : take_label(line, kPemBegin)) {
        blocks.push_back({.label = *begun, .line = number, .headers = {}, .base64 = {}});
        is_inside = true;
        is_disabled = false;
      } else if (const auto ended = take_label(line, kPemEnd)) {
        if (is_inside ? *ended != blocks.back().label : !is_disabled) return bad_pem_block(number);
        is_inside = is_disabled = false;
      } else if (!is_inside) {
        if (line.contains("-BEGIN ") || line.contains("-END ")) return bad_pem_block(number);
        line = {};
      } else if (line.starts_with("Proc-Type:") || line.starts_with("DEK-Info:")) {
        blocks.back().headers.append(line).append("\n");
        line = {};
      } else {
        const std::string_view word = line.substr(0, line.find_first_of(" \t\r-"));
        if (word.empty()) return bad_pem_block(blocks.back().line);
        blocks.back().base64 += word;
        line.remove_prefix(word.size());
      }
    }
  }
  if (is_inside) return bad_pem_block(blocks.back().line);
  return blocks;
}

std::optional<std::string> find_other_format(std::string_view text, PemItem wanted) {
  constexpr std::string_view kPemBeginInBase64 = "LS0tLS1CRUdJT";
  if (without_padding(text).empty()) return "is empty, but must be in PEM format";
  if (text.starts_with(kPemBeginInBase64)) return "is a PEM file in base64; decode it with base64 -d";
  if (!is_der(text)) return std::nullopt;
  return std::string("is in a binary format, DER or PKCS#12; convert it to PEM with openssl ") +
         (wanted == PemItem::kPrivateKey ? "pkey" : "x509") + " -inform der, or with openssl pkcs12 -nodes";
}

std::optional<std::string> find_lacking_item(const PemBlocks& blocks, PemItem wanted) {
  const auto has = [&](std::string_view ending) {
    return std::ranges::any_of(blocks, [&](const PemBlock& block) { return block.label.ends_with(ending); });
  };
  if (wanted == PemItem::kRevocationList) {
    if (has("X509 CRL")) return std::nullopt;
    return "contains no certificate revocation list";
  }
  if (wanted == PemItem::kCertificate) {
    if (has("PKCS7")) return "is in PKCS#7 format; convert it to PEM with openssl pkcs7 -print_certs";
    if (has("CERTIFICATE")) return std::nullopt;
    if (has("PRIVATE KEY"))
      return "contains a private key, but no certificate; check whether the files are swapped";
    if (has("CERTIFICATE REQUEST"))
      return "contains a signing request, but no certificate; have a CA sign it";
    return "contains no certificate in PEM format";
  }
  if (has("OPENSSH PRIVATE KEY")) return "contains a key for SSH, but no private key in PEM format";
  if (has("PRIVATE KEY")) return std::nullopt;
  if (has("CERTIFICATE"))
    return "contains a certificate, but no private key; check whether the files are swapped";
  if (has("PUBLIC KEY")) return "contains a public key, but no private key";
  return "contains no private key in PEM format";
}

}  // namespace

bool is_der(std::string_view text) {
  constexpr char kDerSequence = 0x30;
  return text.starts_with(kDerSequence) && std::ranges::any_of(text, is_binary_byte);
}

std::expected<std::string, std::string> plain_pem(std::string_view text, PemItem wanted) {
  if (const auto format = find_other_format(text, wanted)) return std::unexpected(*format);
  // Some programs write the zero byte at the end of a string too.
  if (text.contains(kPemDashes)) text = text.substr(0, text.find_last_not_of('\0') + 1);
  const auto lines = text_of_file(text);
  if (!lines) return std::unexpected(lines.error().where + " " + lines.error().what);
  const auto blocks = split_pem(*lines);
  if (!blocks) return std::unexpected(blocks.error());
  if (const auto lack = find_lacking_item(*blocks, wanted)) return std::unexpected(*lack);
  std::string plain;
  for (const PemBlock& block : *blocks) {
    if (std::ranges::none_of(kPemLabels, [&](std::string_view end) { return block.label.ends_with(end); }))
      return std::unexpected("the PEM block at line " + std::to_string(block.line) + " has an unknown type");
    if (block.base64.empty()) return bad_pem_block(block.line);
    plain.append(kPemBegin).append(block.label).append("-----\n");
    if (!block.headers.empty()) plain.append(block.headers).append("\n");
    for (std::size_t at = 0; at < block.base64.size(); at += kPemLineBytes)
      plain.append(block.base64, at, kPemLineBytes).append("\n");
    plain.append(kPemEnd).append(block.label).append("-----\n");
  }
  return plain;
}

}  // namespace raft
