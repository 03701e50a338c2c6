// Generates lease IDs.
#pragma once

#include <cstdint>

namespace kv::api {

/// Returns a random positive number of 63 bits, so that IDs do not collide in practice. Returns 0 if the
/// operating system provides no random numbers.
std::int64_t new_lease_id();

}  // namespace kv::api
