// Reads the text of files with certificates, keys and revocation lists. Pure code.
//
// OpenSSL takes a block that it does not recognise for a comment, so a CA or a revocation list could be left
// out without an error. It therefore only gets the result of plain_pem(), in which every block has the
// standard form. For the usual mistakes, it has only internal codes, so these are named here too.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

namespace raft {

enum class PemItem : std::uint8_t { kCertificate, kPrivateKey, kRevocationList };

/// Returns the blocks of `text` without byte order marks, indentation and empty lines. Lines that begin with
/// a number sign are comments. The error completes a sentence about the file, such as "is empty": there is no
/// `wanted` item, or a part of the text may be one but cannot be read.
std::expected<std::string, std::string> plain_pem(std::string_view text, PemItem wanted);

/// Whether `text` seems to be in a binary format, DER or PKCS#12.
bool is_der(std::string_view text);

}  // namespace raft
