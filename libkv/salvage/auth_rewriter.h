// Applies the operator's choice about authentication to a salvaged snapshot.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/auth/auth_rows.h"
#include "libkv/export.h"
#include "libkv/snapshot/stream_reader.h"
#include "libkv/snapshot/stream_writer.h"
#include "libraft/base/result.h"

namespace kv {

struct AuthChoice {
  bool is_enabled = true;
  /// If it is set, all users are replaced by root with this hash of a password.
  std::optional<std::string> new_root;
};

/// Copies a snapshot. Tokens of the old cluster are not valid for the copy. Thread: one.
class KV_EXPORT AuthRewriter {
 public:
  explicit AuthRewriter(AuthChoice choice);

  /// Both return the next bytes of the copy.
  [[nodiscard]] raft::Result<std::string> push(std::string_view bytes);
  [[nodiscard]] raft::Result<std::string> finish();

  // Of the original:
  [[nodiscard]] std::uint64_t users() const { return users_; }
  [[nodiscard]] bool has_root() const { return has_root_; }

 private:
  raft::Result<void> take_row(std::string_view key, std::string_view value);

  const AuthChoice choice_;
  StreamReader reader_;
  std::optional<StreamWriter> writer_;
  bool has_written_state_ = false;
  bool has_root_ = false;
  std::uint64_t users_ = 0;
};

}  // namespace kv
