#include "tools/kvctl/bench/bench_report.h"

#include <array>

#include "tools/common/output/json_writer.h"
#include "tools/common/output/units.h"

namespace tools::kvctl {
namespace {

struct Quantile {
  std::string_view name;
  double fraction;
};
constexpr std::array kQuantiles = {Quantile{"p50", 0.5}, Quantile{"p90", 0.9}, Quantile{"p99", 0.99},
                                   Quantile{"p99.9", 0.999}};

double in_milliseconds(std::uint64_t nanoseconds) {
  return static_cast<double>(nanoseconds) / 1e6;
}

void print_simple(std::ostream& out, const BenchPlan& plan, const BenchResult& result) {
  const Histogram& latency = result.latency_ns;
  const std::string_view what = unit_name(plan.operation);
  out << name(plan.operation) << ": " << latency.count() << ' ' << what << " in "
      << format_fixed(result.elapsed.count(), 3) << " s, " << format_fixed(result.per_second(), 0) << ' '
      << what << "/s, " << result.failures << " failed\n";
  out << "latency ms: mean " << format_fixed(latency.mean() / 1e6, 3);
  for (const auto& [quantile_name, fraction] : kQuantiles) {
    out << ", " << quantile_name << ' ' << format_fixed(in_milliseconds(latency.quantile(fraction)), 3);
  }
  out << ", max " << format_fixed(in_milliseconds(latency.maximum()), 3) << '\n';
  for (const auto& [text, count] : result.failure_texts)
    out << "failed " << count << " times: " << text << '\n';
}

void print_json(std::ostream& out, const BenchPlan& plan, const Settings& settings,
                const BenchResult& result) {
  JsonWriter json;
  json.begin_object().key("operation").string(name(plan.operation)).key("endpoints").begin_array();
  for (const Endpoint& endpoint : settings.endpoints) json.string(endpoint.text);
  json.end_array();
  json.key("connections").unsigned_number(plan.connections).key("streams").unsigned_number(plan.streams);
  json.key("threads").unsigned_number(plan.threads).key("key_size").unsigned_number(plan.key_bytes);
  json.key("val_size").unsigned_number(plan.value_bytes).key("key_space").unsigned_number(plan.key_space);
  json.key("sequential").boolean(plan.sequential).key("serializable").boolean(plan.serializable);
  if (plan.operation == BenchOperation::kWatches) json.key("writers").unsigned_number(plan.writers);
  const std::string what(unit_name(plan.operation));
  json.key(what).unsigned_number(result.latency_ns.count());
  json.key("failures").unsigned_number(result.failures).key("seconds").real(result.elapsed.count(), 6);
  json.key(what + "_per_second").real(result.per_second(), 1);
  json.key("latency_ms").begin_object().key("mean").real(result.latency_ns.mean() / 1e6, 6);
  for (const auto& [quantile_name, fraction] : kQuantiles) {
    json.key(quantile_name).real(in_milliseconds(result.latency_ns.quantile(fraction)), 6);
  }
  json.key("max").real(in_milliseconds(result.latency_ns.maximum()), 6).end_object();
  json.key("errors").begin_object();
  for (const auto& [text, count] : result.failure_texts) json.key(text).unsigned_number(count);
  out << json.end_object().end_object().text() << '\n';
}

}  // namespace

void print(std::ostream& out, const BenchPlan& plan, const Settings& settings, const BenchResult& result) {
  if (settings.format == Format::kSimple) return print_simple(out, plan, result);
  print_json(out, plan, settings, result);
}

}  // namespace tools::kvctl
