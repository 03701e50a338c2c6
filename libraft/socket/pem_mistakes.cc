#include "libraft/socket/pem_mistakes.h"

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <string_view>
#include <system_error>
#include <vector>

namespace raft {
namespace {

constexpr std::uintmax_t kPemFileBytesMax = 16U << 20U;
constexpr std::string_view kPemBegin = "-----BEGIN ";
constexpr std::string_view kPemDashes = "-----";
constexpr std::string_view kPemBlanks = " \t\r\n";

std::optional<std::string> read_pem_file(const std::string& path) {
  if (path.empty()) return std::nullopt;
  std::error_code error;
  const std::uintmax_t size = std::filesystem::file_size(path, error);  // fails for pipes
  if (error || size > kPemFileBytesMax) return std::nullopt;
  std::string text(size, '\0');
  if (!std::ifstream(path, std::ios::binary).read(text.data(), static_cast<std::streamsize>(size)))
    return std::nullopt;
  return text;
}

/// The lines that begin the blocks of a file.
struct PemOutline {
  std::vector<std::string_view> labels;  ///< such as "CERTIFICATE"
  std::size_t malformed_line = 0;        ///< the first that OpenSSL does not recognise; 0: none

  [[nodiscard]] bool has(std::string_view ending) const {
    return std::ranges::any_of(labels, [&](std::string_view label) { return label.ends_with(ending); });
  }
};

PemOutline outline_of_pem(std::string_view text) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  PemOutline outline;
  for (std::size_t number = 1; !text.empty(); ++number) {
    std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    if (line.starts_with(kByteOrderMark)) line.remove_prefix(kByteOrderMark.size());
    line = line.substr(0, line.find_last_not_of(kPemBlanks) + 1);
    // A block behind a number sign was disabled on purpose.
    if (!line.contains("-BEGIN ") || line[line.find_first_not_of(kPemBlanks)] == '#') continue;
    if (line.starts_with(kPemBegin) && line.ends_with(kPemDashes)) {
      line.remove_prefix(kPemBegin.size());
      line.remove_suffix(kPemDashes.size());
      outline.labels.push_back(line);
    } else if (outline.malformed_line == 0) {
      outline.malformed_line = number;
    }
  }
  return outline;
}

std::string describe_malformed_pem(const PemOutline& outline) {
  return "the PEM block at line " + std::to_string(outline.malformed_line) +
         " is ignored; remove its indentation, and put -----BEGIN and -----END on lines of their own";
}

/// For a file without any block.
std::string describe_other_format(std::string_view text, PemItem wanted) {
  constexpr std::string_view kPemBeginInBase64 = "LS0tLS1CRUdJT";
  constexpr char kDerSequence = 0x30;
  const bool is_key = wanted == PemItem::kPrivateKey;
  if (text.find_first_not_of(kPemBlanks) == std::string_view::npos)
    return "is empty, but must be in PEM format";
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff"))
    return "is in UTF-16; save it as ASCII, which the PEM format requires";
  if (text.starts_with(kPemBeginInBase64)) return "is a PEM file in base64; decode it with base64 -d";
  const auto is_control = [](char c) { return static_cast<unsigned char>(c) < '\t'; };
  if (text.front() == kDerSequence && std::ranges::any_of(text, is_control)) {
    return std::string("is in a binary format, DER or PKCS#12; convert it to PEM with openssl ") +
           (is_key ? "pkey" : "x509") + " -inform der, or with openssl pkcs12 -nodes";
  }
  return std::string("contains no ") + (is_key ? "private key" : "certificate") + " in PEM format";
}

std::optional<std::string> find_certificate_mistake(const PemOutline& outline) {
  if (outline.has("CERTIFICATE")) return std::nullopt;
  if (outline.has("PRIVATE KEY"))
    return "contains a private key, but no certificate; check whether the files are swapped";
  if (outline.has("CERTIFICATE REQUEST"))
    return "contains a signing request, but no certificate; have a CA sign it";
  if (outline.has("PKCS7")) return "is in PKCS#7 format; convert it to PEM with openssl pkcs7 -print_certs";
  return "contains no certificate in PEM format";
}

std::optional<std::string> find_key_mistake(const PemOutline& outline, std::string_view text) {
  if (outline.has("ENCRYPTED PRIVATE KEY") || text.contains("Proc-Type: 4,ENCRYPTED"))
    return "contains an encrypted private key; remove its passphrase with openssl pkey";
  if (outline.has("OPENSSH PRIVATE KEY")) return "contains a key for SSH, but no private key in PEM format";
  if (outline.has("PRIVATE KEY")) return std::nullopt;
  if (outline.has("CERTIFICATE"))
    return "contains a certificate, but no private key; check whether the files are swapped";
  if (outline.has("PUBLIC KEY")) return "contains a public key, but no private key";
  return "contains no private key in PEM format";
}

}  // namespace

std::optional<std::string> find_pem_mistake(const std::string& path, PemItem wanted) {
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored)) return "is a directory, but must be a file in PEM format";
  const auto text = read_pem_file(path);
  if (!text) return std::nullopt;
  const PemOutline outline = outline_of_pem(*text);
  if (outline.malformed_line != 0) return describe_malformed_pem(outline);
  if (outline.labels.empty()) return describe_other_format(*text, wanted);
  return wanted == PemItem::kPrivateKey ? find_key_mistake(outline, *text)
                                        : find_certificate_mistake(outline);
}

std::optional<std::string> find_skipped_pem_block(const std::string& path) {
  const auto text = read_pem_file(path);
  if (!text) return std::nullopt;
  const PemOutline outline = outline_of_pem(*text);
  if (outline.malformed_line == 0) return std::nullopt;
  return path + ": " + describe_malformed_pem(outline);
}

}  // namespace raft
