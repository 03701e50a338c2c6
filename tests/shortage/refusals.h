// Makes the C library refuse descriptors, threads or disk space, in the whole process. Thread-safe.
#pragma once

namespace shortage {

enum class Resource { kNone, kDescriptors, kThreads, kSpace };

/// Counts the calls that need `resource`, from 1, and fails those from `first` to `last`.
[[gnu::visibility("default")]] void refuse(Resource resource, long first, long last);
[[gnu::visibility("default")]] long counted_calls();
/// Whether the call `first` is still to come.
[[gnu::visibility("default")]] bool is_refusal_ahead();

}  // namespace shortage
