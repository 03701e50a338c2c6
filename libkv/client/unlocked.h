// For the threads of the client, which release their mutex while they wait for the network or the program.
#pragma once

#include <mutex>

namespace kv::client {

template <class Work>
void unlocked(std::unique_lock<std::mutex>& lock, const Work& work) {
  lock.unlock();
  work();
  lock.lock();
}

}  // namespace kv::client
