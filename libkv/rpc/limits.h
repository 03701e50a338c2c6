// Limits that cannot be configured.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace kv::rpc {

/// Maximum size of one read from a socket. Each I/O thread has one buffer of this size.
constexpr std::size_t kReadBytesMax = 64 * 1024;
/// Maximum size of one write to a socket. After that, the thread serves its other connections.
constexpr std::size_t kWriteBytesMax = 256 * 1024;

/// Flow control windows: how much a peer may send before it receives a window update. That of a request is
/// small, so that a client whose requests wait cannot pile up more: etcd's clients repeat their renewals
/// twice a second, and the repetitions would delay the renewals of other leases.
constexpr std::size_t kRequestWindowBytes = 65535;
constexpr std::int32_t kResponseWindowBytes = 4 * 1024 * 1024;
constexpr std::int32_t kConnectionWindowBytes = 16 * 1024 * 1024;
/// A large request gets a window of its own size while the large requests of its connection that are not
/// answered yet have less than this. Until then it waits.
constexpr std::size_t kLargeRequestsBytesMax = 16 * 1024 * 1024;

/// Limits for responses that are queued because the client has not read them (output_budget.h). Above the
/// limit of a stream, its further requests wait; the lower one applies while the connection is above its own.
/// Above the limit of the connection, large responses wait.
constexpr std::size_t kStreamQueueBytesMax = 4 * 1024 * 1024;
constexpr std::size_t kStreamQueueBytesMin = 64 * 1024;
constexpr std::size_t kConnectionQueueBytesMax = 16 * 1024 * 1024;
/// Room for small responses, beyond the limit of the connection.
constexpr std::size_t kSmallReplyBytesMax = 2 * 1024 * 1024;
/// While so many large responses of a connection wait, its new unary calls wait with them.
constexpr std::size_t kWaitingTasksMax = 4096;
/// The size of a piece of a large response. The next one is made when less than half of this is queued.
constexpr std::size_t kPieceBytes = 1024 * 1024;
/// The same while memory is short, until the client has shown that it reads.
constexpr std::size_t kPieceBytesMin = 64 * 1024;
/// Memory is short for a connection whose responses take more than this. Its slow tasks can take as much.
constexpr std::size_t kConnectionAheadBytesMax = 32 * 1024 * 1024;
/// What a connection can queue, and a slow task can use, however much other clients hold.
constexpr std::size_t kAllowanceBytes = 256 * 1024;
/// The tasks of ServerCall::post_sliced() that a connection has under way; the lower number applies while
/// the server is short of memory.
constexpr std::size_t kSlicedTasksMax = 64;
constexpr std::size_t kSlicedTasksMin = 2;

/// A client makes progress if it transfers this much in ServerOptions::slow_reader_time (stall_rule.h).
constexpr std::size_t kProgressBytes = 4096;
/// Outdated data is needed less urgently than memory, so a client has so many times as long.
constexpr int kOutdatedDataPatience = 3;
/// Interval at which this is checked, and whether there is memory or room for connections again.
constexpr std::chrono::milliseconds kReviewInterval{250};

/// Limits for the memory of requests that are incomplete or not answered yet, including their headers: for a
/// connection, for a thread, and for a connection while the thread is above its limit. Further requests are
/// refused: they arrive within their first window, so that they cannot be made to wait.
constexpr std::size_t kConnectionRequestBytesMax = 256 * 1024 * 1024;
constexpr std::size_t kThreadRequestBytesMax = 1024 * 1024 * 1024;
constexpr std::size_t kConnectionRequestBytesMin = 16 * 1024 * 1024;
/// What an open call counts for its thread besides: about the memory of a watch stream or of a waiting lock.
constexpr std::size_t kCallBytes = 2048;
/// What a frame without data counts until it is sent, such as the headers of a response.
constexpr std::size_t kQueuedFrameBytes = 512;
/// Requests up to this size, and those of streams, are accepted until an eighth more is used.
constexpr std::size_t kSmallRequestBytes = 4096;

/// Time for which one connection may occupy its I/O thread, before other connections are served.
constexpr std::chrono::microseconds kTimeSlice{500};
/// The part of it for reading requests, so that those that were read can usually be served in the same turn.
/// The time is checked after each kInputPieceBytes.
constexpr std::chrono::microseconds kInputTimeSlice{250};
constexpr std::size_t kInputPieceBytes = 8 * 1024;

/// Finished calls are removed from the queue of deferred tasks when there are at least this many.
constexpr std::size_t kFinishedDeferredMax = 64;

/// The highest MAX_CONCURRENT_STREAMS that the server announces. Further calls wait in the client.
constexpr std::uint32_t kOpenStreamsMax = 100000;

/// Maximum size of the names and values in a header block. HTTP/2 adds 32 bytes for each header.
constexpr std::size_t kHeaderListBytesMax = 64 * 1024;
constexpr std::size_t kHttp1HeaderBytesMax = 16 * 1024;

/// An HTTP/1.1 client can send its next requests before it has read the response. They are processed while no
/// more than this is waiting to be sent.
constexpr std::size_t kHttp1QueueBytesMax = 64 * 1024;

/// Limits for streams that the client resets or that end with an error (CVE-2023-44487, CVE-2025-8671). Those
/// that had a response, or were open for kFreeResetTime, do not count.
constexpr std::chrono::milliseconds kFreeResetTime{100};
constexpr double kResetBurst = 10000;
constexpr double kResetsPerSecond = 1000;

/// Limits for empty DATA frames, which flow control does not restrict (CVE-2019-9518).
constexpr double kEmptyDataBurst = 10000;
constexpr double kEmptyDataPerSecond = 1000;

/// Limits for SETTINGS frames, each of which must be acknowledged (CVE-2019-9515). Clients send a few.
constexpr double kSettingsBurst = 500;
constexpr double kSettingsPerSecond = 10;

/// Limits for pings (CVE-2019-9512). One that follows a response is free: gRPC measures the link with these.
constexpr double kPingBurst = 200;
constexpr double kPingsPerSecond = 200;

/// Maximum number of queued SETTINGS and PING acknowledgements that the peer does not read.
constexpr std::size_t kQueuedAcksMax = 1000;

/// Time for which a connection is still read after its output has ended. Closing it at once could reset it
/// before the peer has read the last response.
constexpr std::chrono::milliseconds kLingerTime{1000};
/// Time between the announcement of a shutdown and the final GOAWAY frame, if the client does not respond to
/// the ping.
constexpr std::chrono::milliseconds kShutdownNoticeTime{500};
/// Time limit for sending the last responses when the server stops.
constexpr std::chrono::milliseconds kDrainFlushTime{1000};

}  // namespace kv::rpc
