#include "libraft/socket/certificate_files.h"

#include <fcntl.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <fstream>
#include <new>

#include "libraft/base/descriptor.h"
#include "libraft/base/system_error.h"
#include "libraft/socket/pem_text.h"

namespace raft {
namespace {

using Time = std::chrono::sys_seconds;
using File = std::unique_ptr<BIO, decltype(&BIO_free)>;

template <typename Item>
using Owned = std::unique_ptr<Item, void (*)(Item*)>;
/// OpenSSL's functions for an item in PEM format have this signature.
template <typename Item>
using ReadPem = Item* (*)(BIO*, Item**, pem_password_cb*, void*);

constexpr std::size_t kCertificateFileBytesMax = 256U << 20U;

Result<std::string> read_whole(const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  int failure = file ? 0 : errno;
  std::string text;
  std::array<char, 16384> buffer{};
  while (failure == 0) {
    const ssize_t count = ::read(*file, buffer.data(), buffer.size());
    if (count == 0) break;
    if (count < 0 && errno != EINTR) failure = errno;
    if (count > 0) text.append(buffer.data(), static_cast<std::size_t>(count));
    if (text.size() > kCertificateFileBytesMax) failure = EFBIG;
  }
  if (failure == 0) return text;
  if (failure == EISDIR)
    return fail(ErrorCode::kInvalidArgument, path, "is a directory, but must be a file in PEM format");
  const Error error = system_error(path, failure);
  return fail(ErrorCode::kInvalidArgument, path, error.what, error.cause);
}

Result<std::string> as_pem(const std::string& path, std::string_view text, PemItem wanted) {
  auto plain = plain_pem(text, wanted);
  if (!plain) return fail(ErrorCode::kInvalidArgument, path, plain.error());
  return std::move(*plain);
}

/// `text` must exist longer than the result.
File reader_of(const std::string& text) {
  File file(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free);
  if (!file) throw std::bad_alloc();
  return file;
}

constexpr const char* kUnreadableBlock =
    "contains a PEM block that is damaged, incomplete or of an unsupported type";

/// `pem` is a result of as_pem(), in which the first and the last line of each item end with `ending`.
template <typename Item>
Result<std::vector<Owned<Item>>> read_all(const std::string& path, const std::string& pem,
                                          std::string_view ending, ReadPem<Item> read_one,
                                          void (*release)(Item*)) {
  const File file = reader_of(pem);
  std::vector<Owned<Item>> items;
  while (Item* const item = read_one(file.get(), nullptr, nullptr, nullptr))
    items.emplace_back(item, release);
  ERR_clear_error();
  std::size_t markers = 0;
  for (auto at = pem.find(ending); at != std::string::npos; at = pem.find(ending, at + 1)) ++markers;
  if (markers != 2 * items.size()) return fail(ErrorCode::kInvalidArgument, path, kUnreadableBlock);
  return items;
}

/// OpenSSL asks at the terminal, or else reads standard input. A service has neither, and gets no prompt.
int ask_for_passphrase(char* buffer, int size, int is_for_writing, void* /*argument*/) {
  struct stat input{};
  const bool has_input = ::fstat(STDIN_FILENO, &input) == 0 && !S_ISCHR(input.st_mode);
  const bool can_ask = has_input || ::isatty(STDIN_FILENO) == 1 || std::ifstream("/dev/tty").is_open();
  return can_ask ? PEM_def_callback(buffer, size, is_for_writing, nullptr) : -1;
}

/// The last second that ASN.1 can express.
constexpr Time kNever{std::chrono::seconds(253402300799)};

/// ASN.1 times are in UTC. Returns `missing` for a time that is missing or invalid.
Time seconds_of(const ASN1_TIME* time, Time missing) {
  std::tm parts{};
  if (time == nullptr || ASN1_TIME_to_tm(time, &parts) != 1) return missing;
  return Time(std::chrono::seconds(::timegm(&parts)));
}

/// A list without a time for the next one is always current.
Validity validity_of_list(const X509_CRL* list) {
  return {.from = seconds_of(X509_CRL_get0_lastUpdate(list), Time()),
          .until = seconds_of(X509_CRL_get0_nextUpdate(list), kNever)};
}

}  // namespace

Result<CertificateBundle> read_certificates(const std::string& path) {
  ASSIGN_OR_RETURN(const std::string text, read_whole(path));
  ASSIGN_OR_RETURN(const std::string pem, as_pem(path, text, PemItem::kCertificate));
  ASSIGN_OR_RETURN(auto all, read_all<X509>(path, pem, "CERTIFICATE-----", PEM_read_bio_X509_AUX, X509_free));
  return CertificateBundle{.certificates = std::move(all), .has_revocation_list = pem.contains("X509 CRL-")};
}

Result<OwnedPrivateKey> read_private_key(const std::string& path) {
  ASSIGN_OR_RETURN(const std::string text, read_whole(path));
  ASSIGN_OR_RETURN(const std::string pem, as_pem(path, text, PemItem::kPrivateKey));
  OwnedPrivateKey key(PEM_read_bio_PrivateKey(reader_of(pem).get(), nullptr, ask_for_passphrase, nullptr),
                      EVP_PKEY_free);
  ERR_clear_error();
  if (key) return key;
  return fail(ErrorCode::kInvalidArgument, path,
              pem.contains("ENCRYPTED")
                  ? "contains an encrypted private key; remove its passphrase with openssl pkey"
                  : kUnreadableBlock);
}

Result<std::vector<RevocationList>> read_revocation_lists(const std::string& path) {
  ASSIGN_OR_RETURN(const std::string text, read_whole(path));
  if (!is_der(text)) {
    ASSIGN_OR_RETURN(const std::string pem, as_pem(path, text, PemItem::kRevocationList));
    return read_all<X509_CRL>(path, pem, "X509 CRL-----", PEM_read_bio_X509_CRL, X509_CRL_free);
  }
  std::vector<RevocationList> lists;
  const auto* next = reinterpret_cast<const unsigned char*>(text.data());
  const auto* const end = next + text.size();
  while (std::any_of(next, end, [](unsigned char c) { return c != '\r' && c != '\n'; })) {
    if (lists.emplace_back(d2i_X509_CRL(nullptr, &next, end - next), X509_CRL_free)) continue;
    ERR_clear_error();
    return fail(ErrorCode::kInvalidArgument, path,
                "has a part that is no certificate revocation list in DER format");
  }
  return lists;
}

Validity validity_of(const X509* certificate) {
  return {.from = seconds_of(X509_get0_notBefore(certificate), Time()),
          .until = seconds_of(X509_get0_notAfter(certificate), Time())};
}

Result<Validity> validity_of(const std::string& file, CertificateUse use) {
  std::vector<Validity> all;
  if (use == CertificateUse::kRevocations) {
    ASSIGN_OR_RETURN(const auto lists, read_revocation_lists(file));
    for (const RevocationList& list : lists) all.push_back(validity_of_list(list.get()));
  } else {
    ASSIGN_OR_RETURN(const CertificateBundle bundle, read_certificates(file));
    for (const OwnedCertificate& certificate : bundle.certificates)
      all.push_back(validity_of(certificate.get()));
  }
  return use == CertificateUse::kAuthorities ? std::ranges::max(all, {}, &Validity::until)
                                             : std::ranges::min(all, {}, &Validity::until);
}

}  // namespace raft
