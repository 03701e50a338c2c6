#include "tools/backups/service/system/system_host.h"

#include <chrono>
#include <exception>
#include <future>
#include <iostream>
#include <map>
#include <mutex>
#include <random>
#include <thread>
#include <utility>

#include "libraft/base/wall_clock.h"
#include "tools/backups/external.h"
#include "tools/backups/input.h"

namespace tools {

namespace {

class ThreadJob final : public Runner::Job {
 public:
  explicit ThreadJob(std::function<void()> work)
      : done_(std::async(std::launch::async, run, std::move(work))) {}

  bool wait_until(Runner::Instant limit) override {
    return done_.wait_for(limit - std::chrono::steady_clock::now()) == std::future_status::ready;
  }
  void wait() override { done_.wait(); }

 private:
  /// The future would hide an exception, because nobody waits for a step.
  static void run(const std::function<void()>& work) try { work(); } catch (...) {
    std::terminate();
  }

  std::future<void> done_;
};

class SystemHost final : public BackupHost {
 public:
  Instant now() override { return std::chrono::steady_clock::now(); }
  std::uint64_t wall_time() override { return raft::wall_clock_now(); }
  void sleep_until(Instant end) override { std::this_thread::sleep_until(end); }
  std::unique_ptr<Job> start(std::function<void()> work) override {
    return std::make_unique<ThreadJob>(std::move(work));
  }

  std::unique_ptr<SourceMember> member(const std::string& data_dir) override {
    return system_member(data_dir);
  }
  std::unique_ptr<BackupFolder> folder(const std::string& path) override { return system_folder(path); }
  std::unique_ptr<ClusterArchive> archive(const std::string& path, std::uint64_t cluster) override {
    return system_archive(path, cluster);
  }
  std::unique_ptr<RemoteCopy> remote(const std::string& place, const std::string& root) override {
    return system_remote(place, root);
  }
  std::unique_ptr<UploadTurn> upload_turn(const std::string& work) override {
    return system_upload_turn(work);
  }
  NoteFiles& notes() override { return system_notes(); }
  std::uint64_t random_number() override { return std::random_device()(); }

  Outcome<Recipients> read_keys(const std::string& list) override { return Recipients::read(list); }
  Outcome<void> try_keys(const Recipients& recipients) override { return recipients.try_keys(); }

  void inform(const std::string& text) override { std::cerr << text + "\n"; }
  void warn(const std::string& text) override { print_warning(text); }
  void warn_rarely(const std::string& topic, const std::string& text) override {
    const std::lock_guard lock(mutex_);
    if (now() < next_warning_[topic]) return;
    next_warning_[topic] = now() + std::chrono::minutes(1);
    warn(text);
  }
  void warn_hourly(const std::string& text) override { tools::warn_hourly(text); }
  void print_result(const std::string& text) override { std::cout << text + "\n"; }

 private:
  std::mutex mutex_;  // guards next_warning_
  std::map<std::string, Instant> next_warning_;
};

}  // namespace

BackupHost& system_host() {
  static SystemHost host;
  return host;
}

}  // namespace tools
