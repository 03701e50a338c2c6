// The output format simple, which is that of etcdctl.
#include "tools/common/escape.h"
#include "tools/common/kubernetes.h"
#include "tools/common/terminal.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl::simple {
namespace {

/// `shown` is name_for() or value_for().
void print_bytes(std::ostream& out, const Style& style, const std::string& bytes,
                 std::string (*shown)(std::ostream&, std::string_view)) {
  if (style.nul_terminated) {
    out << (style.hex ? hex_escape(bytes) : bytes) << '\0';
  } else {
    out << (style.hex ? hex_escape(bytes) : shown(out, bytes)) << '\n';
  }
}

}  // namespace

void print_kv(std::ostream& out, const Style& style, const mvccpb::KeyValue& kv) {
  if (!style.values_only) print_bytes(out, style, kv.key(), name_for);
  if (!style.keys_only) {
    const auto decoded = style.decode && !style.hex ? kubernetes_yaml(kv.value()) : std::nullopt;
    print_bytes(out, style, decoded ? *decoded : kv.value(), value_for);
  } else if (!style.nul_terminated) {
    out << '\n';  // etcdctl prints an empty line instead of the value
  }
}

void show(std::ostream& out, const Style& style, const etcdserverpb::RangeResponse& response) {
  if (style.count_only) out << response.count() << '\n';
  for (const auto& kv : response.kvs()) print_kv(out, style, kv);
}

void show(std::ostream& out, const Style& style, const etcdserverpb::PutResponse& response) {
  out << "OK\n";
  if (response.has_prev_kv()) print_kv(out, style, response.prev_kv());
}

void show(std::ostream& out, const Style& style, const etcdserverpb::DeleteRangeResponse& response) {
  out << response.deleted() << '\n';
  for (const auto& kv : response.prev_kvs()) print_kv(out, style, kv);
}

void show(std::ostream& out, const Style& style, const etcdserverpb::TxnResponse& response) {
  out << (response.succeeded() ? "SUCCESS\n" : "FAILURE\n");
  for (const auto& op : response.responses()) {
    out << '\n';
    visit_response(op, [&](const auto& one) { show(out, style, one); });
  }
}

void show(std::ostream& out, const Style& style, const etcdserverpb::WatchResponse& response) {
  if (response.events().empty()) out << "progress notify: " << response.header().revision() << '\n';
  for (const auto& event : response.events()) {
    out << event_type(event) << '\n';
    if (event.has_prev_kv()) print_kv(out, style, event.prev_kv());
    print_kv(out, style, event.kv());
  }
}

}  // namespace tools::kvctl::simple
