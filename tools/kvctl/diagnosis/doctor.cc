// doctor: reports what is wrong in the cluster, or soon will be.
#include <algorithm>
#include <chrono>

#include "libraft/base/text.h"
#include "tools/common/output/format.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/diagnosis/findings.h"
#include "tools/kvctl/diagnosis/status.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

ListItem finding_item(const Finding& finding, const AdvisedCluster& cluster) {
  JsonWriter json;
  json.begin_object().key("severity").string(severity_name(finding.severity));
  if (!finding.member.empty()) json.key("member").string(finding.member);
  write_advice(json.key("text").string(finding.text), finding.next, cluster);
  return {{severity_name(finding.severity), finding.member, finding.text,
           advice_in_one_line(finding.next, cluster)},
          json.end_object().take()};
}

void print_text(std::ostream& out, const std::vector<Finding>& findings, std::size_t members,
                const AdvisedCluster& cluster) {
  for (const Finding& finding : findings) {
    const std::string severity = severity_name(finding.severity) + ": ";
    const std::string member = finding.member.empty() ? "" : printable(finding.member) + ": ";
    const std::string lines = wrapped(severity, member + printable(finding.text), layout_columns(out));
    out << painted(colours_reports(out) ? severity_colour(finding.severity) : Colour::kNone, lines)
        << advice_lines("  next: ", finding.next, cluster, layout_columns(out));
  }
  const std::string counts =
      count_text(findings, Severity::kError) + ", " + count_text(findings, Severity::kWarning);
  const Severity worst = findings.empty() ? Severity::kNote : findings.front().severity;
  const Colour colour = worst == Severity::kNote ? Colour::kGreen : severity_colour(worst);
  out << members << (members == 1 ? " member" : " members")
      << " checked: " << painted(colours_reports(out) ? colour : Colour::kNone, counts) << '\n';
}

void print_findings(const Context& context, std::vector<Finding> findings, const ClusterReport& report) {
  const AdvisedCluster cluster{context.cluster_options, report.id};
  const std::size_t members = report.members.size();
  std::ostream& out = context.io.out;
  const Format format = context.settings.format;
  // A table that is fitted to a terminal would break the lines of commands.
  if (format == Format::kSimple || (format == Format::kTable && is_for_people(out))) {
    // Only in the text, because programs take an empty list of findings for a healthy cluster.
    if (auto note = note_missing_backups(report); note && format == Format::kSimple)
      findings.push_back(std::move(*note));
    return print_text(out, findings, members, cluster);
  }
  std::vector<ListItem> items;
  items.reserve(findings.size());
  for (const Finding& finding : findings) items.push_back(finding_item(finding, cluster));
  if (format != Format::kJson)
    return print_list(out, format, {"severity", "member", "finding", "next"}, items);
  out << R"({"members":)" << members << R"(,"findings":[)"
      << raft::joined(items, ",", std::mem_fn(&ListItem::json)) << "]}\n";
}

/// Reports what the members tell everybody. The result is still `failure`, so that a script can tell an
/// incomplete examination from one that has found problems.
Outcome<ExitCode> examine_without_login(const Context& context, const Failure& failure) {
  if (failure.exit == kExitUnavailable) return refuse(failure);
  const ClusterReport report = read_without_login(context.client, failure.text);
  if (std::ranges::all_of(report.members, &MetricValues::empty, &MemberReport::metrics))
    return refuse(failure);
  const std::vector<Finding> findings = find_problems(
      report, report, std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now()));
  print_findings(context, findings, report);
  return refuse(failure);
}

Outcome<ExitCode> run_doctor(Context& context) {
  auto status = read_status(context.client);
  if (!status) return examine_without_login(context, status.error());
  ClusterReport& report = status->now;
  // The cluster may be healthy, so these count neither in the summary nor for the exit code.
  for (const std::string& endpoint : report.failed_endpoints)
    context.notify("note: " + describe_failed_endpoint(endpoint));
  if (is_short_of_quota(report)) {
    if (auto history = measure_history(context.client, report.revision()))
      report.history = std::move(*history);
  }
  const std::vector<Finding> findings = find_problems(status->earlier, report, status->time);
  print_findings(context, findings, report);
  const auto is_problem = [](const Finding& finding) { return finding.severity != Severity::kNote; };
  return std::ranges::any_of(findings, is_problem) ? kExitNo : kExitOk;
}

}  // namespace

extern const CommandList kDoctorCommand = {Command(
    run_doctor, kTableFormats,
    {.name = "doctor",
     .summary = "Report what is wrong in the cluster, or soon will be",
     .details =
         "Checks all members: whether they respond and keep up, the quorum, alarms, disks,\n"
         "certificates, clocks, versions and settings. Each finding comes with advice.\n"
         "\n"
         "Exits with code 1 if there are errors or warnings. Notes do not matter for the exit code.\n\n"
         "If the login fails, as it does without a quorum, doctor reports what the metrics\n"
         "show, and exits with the code of the login.\n\n"
         "In JSON, each finding has these fields. Read the advice before you run anything.\n"
         "\n"
         "  advice    what to do, in words and with the warnings\n"
         "  commands  the suggested commands, each as a list of arguments\n"
         "  machine   where to run them, if not on this machine\n"
         "  next      one line for a shell; if it cannot be run as it is, it begins with the advice",
     .examples = "kvctl doctor\n"
                 "kvctl doctor -w json | jq -r '.findings[].text'"})};

}  // namespace tools::kvctl
