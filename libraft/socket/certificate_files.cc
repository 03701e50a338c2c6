#include "libraft/socket/certificate_files.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>

#include "libraft/base/system_error.h"

namespace raft {
namespace {

using Time = std::chrono::sys_seconds;
using File = std::unique_ptr<BIO, decltype(&BIO_free)>;

template <typename Item>
using Owned = std::unique_ptr<Item, void (*)(Item*)>;
/// OpenSSL's functions for an item in PEM format have this signature.
template <typename Item>
using ReadPem = Item* (*)(BIO*, Item**, pem_password_cb*, void*);

Result<File> open(const std::string& path) {
  File file(BIO_new_file(path.c_str(), "rb"), BIO_free);
  if (!file) {
    const Error error = system_error(path, errno);
    ERR_clear_error();
    return fail(ErrorCode::kInvalidArgument, path, error.what, error.cause);
  }
  return file;
}

/// Returns all items in PEM format up to the end of the file. An incomplete item is an error, because the
/// file may still be being written.
template <typename Item>
Result<std::vector<Owned<Item>>> read_all(const std::string& path, BIO& file, ReadPem<Item> read,
                                          void (*release)(Item*)) {
  std::vector<Owned<Item>> items;
  while (Item* const item = read(&file, nullptr, nullptr, nullptr)) items.emplace_back(item, release);
  const unsigned long error = ERR_peek_last_error();
  const bool at_end = ERR_GET_LIB(error) == ERR_LIB_PEM && ERR_GET_REASON(error) == PEM_R_NO_START_LINE;
  ERR_clear_error();
  if (at_end) return items;
  return fail(ErrorCode::kInvalidArgument, path, "contains a PEM block that is damaged or incomplete");
}

/// The last second that ASN.1 can express.
constexpr Time kNever{std::chrono::seconds(253402300799)};

/// ASN.1 times are in UTC. Returns `missing` for a time that is missing or invalid.
Time seconds_of(const ASN1_TIME* time, Time missing) {
  std::tm parts{};
  if (time == nullptr || ASN1_TIME_to_tm(time, &parts) != 1) return missing;
  return Time(std::chrono::seconds(::timegm(&parts)));
}

Validity validity_of(const X509* certificate) {
  return {.from = seconds_of(X509_get0_notBefore(certificate), Time()),
          .until = seconds_of(X509_get0_notAfter(certificate), Time())};
}

/// A list without a time for the next one is always current.
Validity validity_of(const X509_CRL* list) {
  return {.from = seconds_of(X509_CRL_get0_lastUpdate(list), Time()),
          .until = seconds_of(X509_CRL_get0_nextUpdate(list), kNever)};
}

}  // namespace

Result<std::vector<RevocationList>> read_revocation_lists(const std::string& path) {
  ASSIGN_OR_RETURN(const File file, open(path));
  ASSIGN_OR_RETURN(auto lists, read_all<X509_CRL>(path, *file, PEM_read_bio_X509_CRL, X509_CRL_free));
  if (!lists.empty()) return lists;
  static_cast<void>(BIO_reset(file.get()));
  lists.emplace_back(d2i_X509_CRL_bio(file.get(), nullptr), X509_CRL_free);
  ERR_clear_error();
  if (!lists.front())
    return fail(ErrorCode::kInvalidArgument, path, "contains no certificate revocation list");
  return lists;
}

Result<Validity> validity_of(const std::string& file, CertificateUse use) {
  std::vector<Validity> all;
  if (use == CertificateUse::kRevocations) {
    ASSIGN_OR_RETURN(const auto lists, read_revocation_lists(file));
    for (const RevocationList& list : lists) all.push_back(validity_of(list.get()));
  } else {
    ASSIGN_OR_RETURN(const File opened, open(file));
    ASSIGN_OR_RETURN(const auto certificates, read_all<X509>(file, *opened, PEM_read_bio_X509, X509_free));
    if (certificates.empty()) return fail(ErrorCode::kInvalidArgument, file, "contains no certificate");
    for (const auto& certificate : certificates) all.push_back(validity_of(certificate.get()));
  }
  return use == CertificateUse::kAuthorities ? std::ranges::max(all, {}, &Validity::until)
                                             : std::ranges::min(all, {}, &Validity::until);
}

}  // namespace raft
