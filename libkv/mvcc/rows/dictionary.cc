#include "libkv/mvcc/rows/dictionary.h"

#include <zstd.h>

#include <memory>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

constexpr int kDictionaryLevel = 3;
/// With the larger tables of that level, half of the time goes to cache misses, for 1 % of the size.
constexpr int kTableEntriesLog = 14;
/// In JSON, "apiVersion" is the first field or follows "kind".
constexpr std::size_t kJsonHeadBytes = 64;

struct FreeContext {
  void operator()(ZSTD_CCtx* context) const { ZSTD_freeCCtx(context); }
  void operator()(ZSTD_DCtx* context) const { ZSTD_freeDCtx(context); }
};

std::unique_ptr<ZSTD_CCtx, FreeContext> new_compressor() {
  std::unique_ptr<ZSTD_CCtx, FreeContext> context(ZSTD_createCCtx());
  RAFT_CHECK(context != nullptr);
  const auto set = [&context](ZSTD_cParameter parameter, int value) {
    RAFT_CHECK(ZSTD_isError(ZSTD_CCtx_setParameter(context.get(), parameter, value)) == 0);
  };
  set(ZSTD_c_compressionLevel, kDictionaryLevel);
  set(ZSTD_c_hashLog, kTableEntriesLog);
  set(ZSTD_c_chainLog, kTableEntriesLog);
  set(ZSTD_c_dictIDFlag, 0);
  const std::string_view dictionary = dictionary_bytes();
  RAFT_CHECK(ZSTD_isError(ZSTD_CCtx_loadDictionary(context.get(), dictionary.data(), dictionary.size())) ==
             0);
  return context;
}

std::unique_ptr<ZSTD_DCtx, FreeContext> new_decompressor() {
  // Never freed, as other threads may use it while the process exits.
  static const ZSTD_DDict* const dictionary =
      ZSTD_createDDict(dictionary_bytes().data(), dictionary_bytes().size());
  std::unique_ptr<ZSTD_DCtx, FreeContext> context(ZSTD_createDCtx());
  // A lack of memory must not look like a malformed command, which only this member would skip.
  RAFT_CHECK(dictionary != nullptr && context != nullptr);
  RAFT_CHECK(ZSTD_isError(ZSTD_DCtx_refDDict(context.get(), dictionary)) == 0);
  return context;
}

/// Calls `work` with the context of this thread. The destructors of a program's static objects run after that
/// context is gone, so they get a temporary one.
template <auto kMake>
std::size_t with_context(const auto& work) {
  thread_local bool is_destroyed = false;
  struct Kept {
    decltype(kMake()) context = kMake();
    ~Kept() { is_destroyed = true; }
  };
  if (is_destroyed) return work(kMake().get());
  thread_local const Kept kept;
  return work(kept.context.get());
}

}  // namespace

bool suits_dictionary(std::string_view value) {
  return value.starts_with(std::string_view("k8s\0", 4)) ||
         (value.starts_with('{') && value.substr(0, kJsonHeadBytes).contains(R"("apiVersion":")"));
}

std::size_t compress_with_dictionary(std::string_view value, std::span<char> frame) {
  const std::size_t size = with_context<new_compressor>([&](ZSTD_CCtx* context) {
    return ZSTD_compress2(context, frame.data(), frame.size(), value.data(), value.size());
  });
  return ZSTD_isError(size) == 0 ? size : 0;
}

bool decompress_with_dictionary(std::string_view frame, std::span<char> value) {
  const auto decompress = [&](ZSTD_DCtx* context) {
    return ZSTD_decompressDCtx(context, value.data(), value.size(), frame.data(), frame.size());
  };
  // zstd also accepts several frames, and in some builds those of its early versions.
  return raft::ByteReader(frame).u32() == ZSTD_MAGICNUMBER &&
         ZSTD_findFrameCompressedSize(frame.data(), frame.size()) == frame.size() &&
         with_context<new_decompressor>(decompress) == value.size();
}

}  // namespace kv
