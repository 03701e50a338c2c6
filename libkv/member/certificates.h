// The files with certificates: which the options name, when they expire, and those that this member creates
// itself.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libkv/member/config.h"
#include "libraft/base/log_event.h"
#include "libraft/socket/certificate_files.h"

namespace kv::member {

struct CertificateFile {
  std::string option;  ///< without dashes
  std::string path;
  std::optional<raft::CertificateUse> use;  ///< none: a private key
};

/// Returns the files that the options name.
KV_EXPORT std::vector<CertificateFile> certificate_files(const Config& config);

struct CertificateExpiry {
  CertificateFile file;
  raft::Validity validity;
};

/// Returns when the files expire, without those that cannot be read.
KV_EXPORT std::vector<CertificateExpiry> read_expiries(const Config& config);

/// Returns from when on a file should be renewed: a week before it expires, or for a short-lived certificate,
/// a quarter of its validity.
std::chrono::sys_seconds renewal_time(const raft::Validity& validity);

/// Returns what to say about a file that has expired or should be renewed, such as "expires on 2026-12-31
/// 23:59 UTC"; nothing about others.
KV_EXPORT std::optional<std::string> expiry_warning(const CertificateExpiry& expiry,
                                                    std::chrono::sys_seconds now);

/// Returns why other members with the same settings would refuse this member's certificate, if they would.
KV_EXPORT std::optional<std::string> peer_certificate_warning(const Config& config);

/// Creates the certificates of --auto-tls and --peer-auto-tls if they do not exist or expire soon.
raft::Result<void> create_own_certificates(const Config& config, std::chrono::sys_seconds now);

/// Logs once a day which files expire soon. Used by one thread.
class ExpiryLog {
 public:
  explicit ExpiryLog(raft::LogSink log) : log_(std::move(log)) {}

  void report(const std::vector<CertificateExpiry>& expiries, std::chrono::sys_seconds now);

 private:
  struct LastLine {
    std::chrono::sys_seconds until;  // the expiry that was logged
    std::chrono::sys_seconds next;   // when it is logged again
  };

  const raft::LogSink log_;
  std::map<std::string, LastLine> last_;  // for each option
};

}  // namespace kv::member
