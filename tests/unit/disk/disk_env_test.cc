#include "libraft/disk/disk_env.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <leveldb/db.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <semaphore>
#include <string>
#include <thread>

#include "libraft/base/system_error.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/database.h"
#include "libraft/disk/gradual_release.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/member_env.h"
#include "libraft/disk/repair.h"
#include "libraft/disk/space.h"
#include "tests/support/descriptor_limit.h"
#include "tests/support/temporary_directory.h"
#include "tests/support/wait_limit.h"

namespace raft {
namespace {

using testing::TemporaryDirectory;

TEST(DiskEnv, ABlockThatTheKernelCannotReadIsDamageAndLetsWritesGoOn) {
  const TemporaryDirectory directory;
  const auto env = make_disk_env({});
  const auto read = read_file(*env, "/proc/self/mem");  // its first page is never mapped
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code, ErrorCode::kCorruption) << read.error().text();
  EXPECT_TRUE(write_synced_file(*env, directory.path() + "/later", "bytes"));
}

std::unique_ptr<leveldb::WritableFile> create(leveldb::Env& env, const std::string& path) {
  leveldb::WritableFile* file = nullptr;
  const leveldb::Status status = env.NewWritableFile(path, &file);
  EXPECT_TRUE(status.ok()) << status.ToString();
  return std::unique_ptr<leveldb::WritableFile>(file);
}

std::string content(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
}

TEST(DiskEnv, BackgroundWorkThatWaitsDoesNotDelayThatOfAnotherMember) {
  const TemporaryDirectory directory;
  std::binary_semaphore release(0);
  std::binary_semaphore done(0);
  const auto stuck = make_posix_env({});
  const auto other = make_posix_env({});
  for (leveldb::Env* env : {stuck.get(), other.get()}) {
    leveldb::FileLock* lock = nullptr;
    ASSERT_TRUE(env->LockFile(directory.path() + "/LOCK", &lock).ok() && env->UnlockFile(lock).ok());
  }
  stuck->Schedule([](void* one) { static_cast<std::binary_semaphore*>(one)->acquire(); }, &release);
  other->Schedule([](void* one) { static_cast<std::binary_semaphore*>(one)->release(); }, &done);
  EXPECT_TRUE(done.try_acquire_for(testing::kWaitLimit));
  release.release();
}

// Other processes read the log file of a running member, and it must survive the end of the process.
TEST(DiskEnv, ARecordIsInTheFileAfterAnUnsyncedWriteWhereverItEndsInABlock) {
  TemporaryDirectory directory;
  const auto env = make_disk_env({});
  for (const std::size_t blocks : {1U, 2U, 9U}) {
    const std::string path = directory.path() + "/" + std::to_string(blocks);
    const auto database = open_database(database_options(env.get()), path, LogRecoveryMode::kPointInTime);
    ASSERT_TRUE(database);
    const std::string file = list_log_files(*env, path)->front().path;
    std::uint64_t end = 0;
    for (std::size_t written = 1; written <= 20; ++written) {
      // From 10 bytes before the end of a block to 9 after it. The value looks like headers of fragments.
      const std::size_t room = log_block_end(next_fragment(end)) - next_fragment(end);
      const std::size_t record =
          room + blocks * (kLogBlockBytes - kLogHeaderBytes) - kLogHeaderBytes - 11 + written;
      constexpr std::size_t kBatchOverhead = 12 + 1 + 2 + 3;
      ASSERT_TRUE((*database)->Put({}, "k", std::string(record - kBatchOverhead, kFirst)).ok());
      const LogTail tail =
          read_log_tail(content(file), RecordEnd::kNeverZero, [](std::string_view, std::uint64_t) {});
      ASSERT_EQ(tail.records, written);
      end = tail.valid_bytes;
    }
  }
}

TEST(DiskEnv, WritesOfEverySizeArriveInOrder) {
  TemporaryDirectory directory;
  const auto env = make_disk_env({});
  for (const char* name : {"/a.log", "/a.ldb"}) {
    const auto file = create(*env, directory.path() + name);
    std::string expected;
    for (const std::size_t bytes : {0U, 1U, 65'535U, 2U, 65'536U, 65'537U, 300'000U, 7U}) {
      const std::string part(bytes, static_cast<char>('a' + bytes % 26));
      expected += part;
      ASSERT_TRUE(file->Append(part).ok());
      ASSERT_TRUE(file->Flush().ok());
    }
    ASSERT_TRUE(file->Append("not flushed").ok());
    ASSERT_TRUE(file->Close().ok());
    EXPECT_TRUE(content(directory.path() + name) == expected + "not flushed");
  }
}

TEST(DiskEnv, TheBlocksOfATableAreWrittenTogether) {
  TemporaryDirectory directory;
  const auto env = make_disk_env({});
  const std::string path = directory.path() + "/a.ldb";
  const auto file = create(*env, path);
  for (int block = 0; block < 10; ++block) {
    ASSERT_TRUE(file->Append(std::string(4'000, 'x')).ok() && file->Flush().ok());
  }
  EXPECT_EQ(std::filesystem::file_size(path), 0U);
  ASSERT_TRUE(file->Sync().ok());
  EXPECT_EQ(std::filesystem::file_size(path), 40'000U);
}

TEST(DiskEnv, ASyncOfALogDoesNotChangeItsSize) {
  TemporaryDirectory directory;
  const auto env = make_disk_env({.log_preallocation_bytes = 1U << 20U});
  const std::string path = directory.path() + "/a.log";
  const auto file = create(*env, path);
  ASSERT_TRUE(file->Append("x").ok() && file->Sync().ok());
  const auto size = std::filesystem::file_size(path);
  EXPECT_GE(size, 1U << 20U);
  std::uint64_t written = 0;
  ASSERT_TRUE(env->GetFileSize(path, &written).ok());
  EXPECT_GE(written, 200'000U) << "the space for the next small writes is filled with zeros";
  EXPECT_LT(written, 300'000U) << "what is only preallocated does not count";
  ASSERT_TRUE(file->Append(std::string(400'000, 'y')).ok() && file->Sync().ok());
  EXPECT_EQ(std::filesystem::file_size(path), size);
  ASSERT_TRUE(env->GetFileSize(path, &written).ok());
  EXPECT_GE(written, 400'001U);
  EXPECT_LT(written, 410'000U) << "a large write is not followed by zeros";
  ASSERT_TRUE(file->Close().ok());
  EXPECT_EQ(std::filesystem::file_size(path), 400'001U);
}

// The size at the previous sync is all that a power failure is sure to leave.
TEST(DiskEnv, ASegmentGrowsBeforeTheWriteThatNeedsTheSpace) {
  for (const std::size_t preallocation : {1U, 1U << 18U}) {
    TemporaryDirectory directory;
    const auto env = make_disk_env({.log_preallocation_bytes = preallocation});
    ASSERT_TRUE(env->CreateDir(directory.path() + "/segment-000001").ok());
    const std::string path = directory.path() + "/segment-000001/000003.log";
    const auto file = create(*env, path);
    EXPECT_EQ(std::filesystem::file_size(path), kEndZerosBytes);
    const std::string record(20'000, 'x');
    std::string written;
    while (written.size() < 600'000) {
      ASSERT_TRUE(file->Append(record).ok() && file->Sync().ok());
      written += record;
      ASSERT_GE(std::filesystem::file_size(path), written.size() + record.size() + kEndZerosBytes);
    }
    const std::string large(1'000'000, 'y');
    ASSERT_TRUE(file->Append(large).ok());
    written += large;
    EXPECT_GE(std::filesystem::file_size(path), written.size() + kEndZerosBytes);
    ASSERT_TRUE(file->Close().ok());
    EXPECT_TRUE(content(path) == written + std::string(kEndZerosBytes, '\0'));
  }
}

TEST(DiskEnv, TablesMayUseTheReserve) {
  TemporaryDirectory directory;
  const DiskOptions options{.reserve_bytes = 1ULL << 60U};
  EXPECT_TRUE(disk_space(directory.path(), options)->is_nearly_full());
  EXPECT_FALSE(disk_space(directory.path(), {.reserve_bytes = 0})->is_nearly_full());
  const auto env = make_disk_env(options);
  const auto table = create(*env, directory.path() + "/a.ldb");
  ASSERT_TRUE(table->Append("x").ok());
  EXPECT_TRUE(table->Sync().ok());
  EXPECT_FALSE(env->failed());
}

TEST(DiskEnv, TheSizesOfLogFilesAreKnownWhileTheyAreWritten) {
  TemporaryDirectory directory;
  const DiskOptions options{.log_preallocation_bytes = 4096};
  const auto env = make_disk_env(options);
  std::vector<std::unique_ptr<leveldb::WritableFile>> files;
  for (const char* name : {"/a.log", "/b.log", "/c.ldb"}) {
    files.push_back(create(*env, directory.path() + name));
    ASSERT_TRUE(files.back()->Append(std::string(1000, 'x')).ok());
    ASSERT_TRUE(files.back()->Sync().ok());
  }
  const std::uint64_t both = *options.open_log_bytes;
  EXPECT_GE(both, 2000U);
  ASSERT_TRUE(files[0]->Close().ok());
  EXPECT_EQ(*options.open_log_bytes, both / 2);
  files.clear();
  EXPECT_EQ(*options.open_log_bytes, 0U);
}

TEST(DiskEnv, LogsMayUseTheReserve) {
  TemporaryDirectory directory;
  const auto env = make_disk_env({.log_preallocation_bytes = 4096, .reserve_bytes = 1ULL << 60U});
  const auto file = create(*env, directory.path() + "/a.log");
  ASSERT_TRUE(file->Append("x").ok());
  EXPECT_TRUE(file->Sync().ok());
  ASSERT_TRUE(env->RenameFile(directory.path() + "/a.log", directory.path() + "/b.log").ok());
  ASSERT_TRUE(file->Append(std::string(5000, 'x')).ok());
  EXPECT_TRUE(file->Sync().ok());
  EXPECT_FALSE(env->failed());
}

TEST(DiskEnv, AWriteThatFitsSucceedsIfPreallocationFails) {
  TemporaryDirectory directory;
  const auto env = make_disk_env({});
  const auto file = create(*env, directory.path() + "/a.log");
  ASSERT_NE(::signal(SIGXFSZ, SIG_IGN), SIG_ERR);
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit tight{.rlim_cur = 10, .rlim_max = before.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &tight), 0);
  const bool is_written =
      file->Append("one").ok() && file->Sync().ok() && file->Append("two").ok() && file->Sync().ok();
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &before), 0);
  EXPECT_TRUE(is_written);
  EXPECT_EQ(content(directory.path() + "/a.log"), "onetwo");
}

TEST(DiskSpace, ReservesTheTablesOfTheRootAndTheLargestGeneration) {
  TemporaryDirectory directory;
  for (const auto& [name, bytes] : {std::pair("1.ldb", 1U),
                                    {"generation-1/1.ldb", 20U},
                                    {"generation-2/1.ldb", 300U},
                                    {"generation-2/2.log", 4000U}}) {
    const auto path = std::filesystem::path(directory.path()) / "state" / name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << std::string(bytes, 'x');
  }
  EXPECT_EQ(disk_space(directory.path(), {})->required, budget::reserve({}) + 4301);
}

TEST(DiskSpace, ARefusalOfTheBudgetIsNoFailureOfTheDisk) {
  TemporaryDirectory directory;
  EXPECT_TRUE(check_room(directory.path(), 1));
  EXPECT_TRUE(is_postponed(check_room(directory.path(), 1ULL << 60U).error()));
  EXPECT_FALSE(
      is_postponed(database_error(leveldb::Status::IOError("a.log", "No space left on device"), "disk")));
}

TEST(DiskErrors, TheCauseDoesNotDependOnTheNameOfAFile) {
  for (const int cause : {EMFILE, ENFILE, ENOSPC, EDQUOT}) {
    const std::string text = describe_errno(cause);
    for (const std::string& path : {"/data/" + text + "/a.log", "/data/" + text}) {
      const auto other = leveldb::Status::IOError(path, describe_errno(EIO));
      EXPECT_EQ(database_error(other, path).cause, Cause::kOther) << path;
      EXPECT_EQ(database_error(other, path).code, ErrorCode::kIo) << path;
      EXPECT_EQ(database_error(leveldb::Status::Corruption(path, "bad block"), path).code,
                ErrorCode::kCorruption);
      const auto same = leveldb::Status::IOError(path, text);
      EXPECT_EQ(database_error(same, path).cause, cause_of(cause)) << path;
      EXPECT_EQ(database_error(same, path).code,
                system_error(path, cause == EMFILE || cause == ENFILE ? EIO : cause).code)
          << path;
    }
  }
}

/// The size of an open file, which may have been removed.
off_t size_of(int file) {
  struct stat status{};
  return fstat(file, &status) == 0 ? status.st_size : -1;
}

TEST(GradualRelease, ShortensARemovedFileUnlessSomebodyReadsIt) {
  constexpr off_t kBytes = 3 << 20;
  TemporaryDirectory directory;
  const std::string read = directory.path() + "/read";
  const std::string unused = directory.path() + "/unused";
  GradualRelease release;
  for (const std::string& path : {read, unused}) std::ofstream(path) << std::string(kBytes, 'x');
  const int reader = ::open(read.c_str(), O_RDONLY | O_CLOEXEC);
  int observer = -1;
  for (const std::string& path : {read, unused}) {
    Descriptor held = GradualRelease::hold(FilePlace(path));
    ASSERT_GE(*held, 0);
    // A duplicate does not count as another user of the file.
    if (path == unused) observer = ::dup(*held);
    std::filesystem::remove(path);
    release.release(std::move(held));
  }
  const auto limit = std::chrono::steady_clock::now() + testing::kWaitLimit;
  while (size_of(observer) == kBytes && std::chrono::steady_clock::now() < limit) std::this_thread::yield();
  EXPECT_LT(size_of(observer), kBytes);
  EXPECT_EQ(size_of(reader), kBytes);
  ::close(observer);
  ::close(reader);
}

/// The kernel refuses a write. The error must be final, and no acknowledged write may be missing when the
/// database is opened again.
TEST(DiskEnv, AWriteErrorOfTheKernelIsFinalAndLosesNothing) {
  TemporaryDirectory directory;
  ASSERT_NE(::signal(SIGXFSZ, SIG_IGN), SIG_ERR);
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
  leveldb::WriteOptions synced;
  synced.sync = true;
  int acknowledged = 0;
  {
    const auto env = make_disk_env({.log_preallocation_bytes = 4096});
    auto database =
        open_database(database_options(env.get()), directory.path(), LogRecoveryMode::kTolerateTornTail);
    ASSERT_TRUE(database) << database.error().text();
    rlimit tight = before;
    tight.rlim_cur = 20'000;
    ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &tight), 0);
    while ((*database)->Put(synced, std::to_string(acknowledged), std::string(700, 'v')).ok()) ++acknowledged;
    ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &before), 0);
    EXPECT_TRUE(env->failed());
    EXPECT_FALSE((*database)->Put(synced, "later", "v").ok());
  }
  const auto env = make_disk_env({});
  auto database =
      open_database(database_options(env.get()), directory.path(), LogRecoveryMode::kTolerateTornTail);
  ASSERT_TRUE(database) << database.error().text();
  std::string value;
  EXPECT_GT(acknowledged, 10);
  for (int i = 0; i < acknowledged; ++i)
    EXPECT_TRUE((*database)->Get(read_options(), std::to_string(i), &value).ok()) << i;
  EXPECT_TRUE((*database)->Get(read_options(), "later", &value).IsNotFound());
}

TEST(DiskEnv, WaitsForAFreeDescriptor) {
  TemporaryDirectory directory;
  const auto env = make_disk_env({});
  // Sanitizers need descriptors when a thread starts, and when they see a type for the first time.
  EXPECT_NE(create(*env, directory.path() + "/a.log"), nullptr);
  std::optional<testing::DescriptorLimit> none;
  std::atomic<bool> is_running = false;
  std::atomic<bool> is_limited = false;
  std::jthread other([&] {
    is_running = true;
    is_running.notify_all();
    is_limited.wait(false);
    std::binary_semaphore never(0);
    EXPECT_FALSE(never.try_acquire_for(std::chrono::milliseconds(50)));
    none.reset();
  });
  is_running.wait(false);
  none.emplace(0);
  const auto began = std::chrono::steady_clock::now();
  is_limited = true;
  is_limited.notify_all();
  EXPECT_NE(create(*env, directory.path() + "/b.log"), nullptr);
  EXPECT_GE(std::chrono::steady_clock::now() - began, std::chrono::milliseconds(50));
  EXPECT_FALSE(env->failed());
}

TEST(DiskEnv, AReaderThatGetsNoDescriptorDoesNotStopTheWriters) {
  TemporaryDirectory directory;
  const auto env = make_member_env({});
  const auto read = [&] {
    return std::pair(names_in(*env, directory.path()),
                     open_for_reading(*env, directory.path() + "/000001.ldb"));
  };
  EXPECT_TRUE(read().first);  // sanitizers need descriptors when they see a type for the first time
  std::optional<testing::DescriptorLimit> none(0);
  const auto [names, table] = read();
  none.reset();
  EXPECT_TRUE(!names && names.error().cause == Cause::kNoDescriptor);
  EXPECT_TRUE(!table && table.error().cause == Cause::kNoDescriptor);
  EXPECT_FALSE(env->failed());
  EXPECT_NE(create(*env, directory.path() + "/a.log"), nullptr);
}

TEST(DescriptorWait, RepeatsACallOnlyBetweenTheStartAndTheStop) {
  DescriptorWait wait;
  const auto calls_until = [&](int last, const std::function<leveldb::Status()>& finally) {
    int calls = 0;
    DescriptorWait::repeat(&wait, [&] {
      return ++calls == last ? finally() : leveldb::Status::IOError("a.log", describe_errno(EMFILE));
    });
    return calls;
  };
  EXPECT_EQ(calls_until(3, leveldb::Status::OK), 1);
  wait.resume();
  EXPECT_EQ(calls_until(3, leveldb::Status::OK), 3);
  EXPECT_EQ(calls_until(2, [] { return leveldb::Status::IOError("a.log", describe_errno(EIO)); }), 2);
  const auto stop = [&] {
    wait.suspend();
    return leveldb::Status::IOError("a.log", describe_errno(EMFILE));
  };
  EXPECT_EQ(calls_until(2, stop), 2);
}

/// libraft/disk/README.md#f7: if the file were mapped into memory, this would end the process with SIGBUS.
TEST(DiskEnv, ReadingATruncatedTableDoesNotCrash) {
  TemporaryDirectory directory;
  const std::string path = directory.path() + "/a.ldb";
  const auto env = make_disk_env({});
  std::ofstream(path) << std::string(100'000, 'x');
  leveldb::RandomAccessFile* raw = nullptr;
  ASSERT_TRUE(env->NewRandomAccessFile(path, &raw).ok());
  const std::unique_ptr<leveldb::RandomAccessFile> file(raw);
  std::filesystem::resize_file(path, 10);
  std::string scratch(100, '\0');
  leveldb::Slice got;
  EXPECT_TRUE(file->Read(50'000, 100, &got, scratch.data()).ok());
  EXPECT_EQ(got.size(), 0U);
}

TEST(DiskEnv, NoSpaceForTheDirectoryOfADatabaseIsNotDamage) {
  struct FullOnce final : leveldb::EnvWrapper {
    using EnvWrapper::EnvWrapper;
    leveldb::Status CreateDir(const std::string& path) override {
      if (calls++ > 0) return target()->CreateDir(path);
      return leveldb::Status::IOError(path, "No space left on device");
    }
    int calls = 0;
  };
  TemporaryDirectory directory;
  const auto disk = make_posix_env({});
  FullOnce full(disk.get());
  FailStopEnv env(&full);
  const auto database =
      open_database(database_options(&env), directory.path() + "/db", LogRecoveryMode::kTolerateTornTail);
  ASSERT_FALSE(database);
  EXPECT_EQ(database.error().code, ErrorCode::kNoSpace) << database.error().what;
}

TEST(DiskEnv, ALockFileThatCannotBeOpenedIsNotInUse) {
  TemporaryDirectory directory;
  leveldb::FileLock* held = nullptr;
  const leveldb::Status status = make_disk_env({})->LockFile(directory.path(), &held);
  EXPECT_TRUE(status.IsIOError());
  EXPECT_FALSE(status.ToString().contains("in use")) << status.ToString();
}

/// Only makes system calls in the child, because this process has threads.
bool another_process_can_lock(const std::string& path) {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(::lockf(::open(path.c_str(), O_RDWR), F_TLOCK, 0) == 0 ? 0 : errno);
  int status = 0;
  EXPECT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_TRUE(WIFEXITED(status) && (WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == EAGAIN)) << status;
  return status == 0;
}

void expect_in_use(const std::string& lock, const std::string& by) {
  const auto env = make_disk_env({});
  leveldb::FileLock* held = nullptr;
  EXPECT_EQ(env->LockFile(lock, &held).ToString(), "IO error: " + lock + ": in use by " + by);
  EXPECT_FALSE(env->failed());
}

TEST(DiskEnv, ASecondProcessIsRefused) {
  TemporaryDirectory directory;
  const std::string lock = directory.path() + "/LOCK";
  const auto env = make_disk_env({});
  {
    const auto database =
        open_database(database_options(env.get()), directory.path(), LogRecoveryMode::kTolerateTornTail);
    ASSERT_TRUE(database);
    expect_in_use(lock, "another process, or by this one");
    EXPECT_FALSE(another_process_can_lock(lock));  // the refused attempt has not released the lock
  }
  EXPECT_TRUE(another_process_can_lock(lock));
}

TEST(DiskEnv, TheLockOfAnotherOwnerIsRespected) {
  TemporaryDirectory directory;
  const std::string lock = directory.path() + "/LOCK";
  const int fd = ::open(lock.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  struct flock whole{};
  whole.l_type = F_WRLCK;
  ASSERT_EQ(::fcntl(fd, F_OFD_SETLK, &whole), 0);  // conflicts like the lock of another process
  expect_in_use(lock, "another process");
  ::close(fd);
}

}  // namespace
}  // namespace raft
