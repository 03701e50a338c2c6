// Replaces operator new and delete, so that the block that was released last is used next. It is then still
// in the processor's cache, whereas malloc goes through many others first.
#include <array>
#include <cstdlib>
#include <new>
#include <utility>

namespace sim {
namespace {

struct FreeBlock {
  FreeBlock* next;
};

constexpr std::size_t kReusedBytesMax = 1024;

/// The blocks that were released with this size, or null if such blocks are not kept.
FreeBlock** free_blocks(std::size_t bytes) {
  thread_local std::array<FreeBlock*, kReusedBytesMax + 1> lists{};
  return bytes >= sizeof(FreeBlock) && bytes <= kReusedBytesMax ? &lists[bytes] : nullptr;
}

}  // namespace
}  // namespace sim

// NOLINTBEGIN(*-no-malloc,*-owning-memory,*-inconsistent-declaration-parameter-name)
[[gnu::noinline]] void* operator new(std::size_t bytes) {
  sim::FreeBlock** const list = sim::free_blocks(bytes);
  if (list != nullptr && *list != nullptr) return std::exchange(*list, (*list)->next);
  if (void* const block = std::malloc(bytes)) return block;
  throw std::bad_alloc();
}

[[gnu::noinline]] void operator delete(void* block) noexcept {
  std::free(block);
}

[[gnu::noinline]] void operator delete(void* block, std::size_t bytes) noexcept {
  sim::FreeBlock** const list = sim::free_blocks(bytes);
  if (list == nullptr || block == nullptr) return std::free(block);
  *list = new (block) sim::FreeBlock{*list};
}
// NOLINTEND(*-no-malloc,*-owning-memory,*-inconsistent-declaration-parameter-name)
