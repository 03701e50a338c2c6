#include <boost/json.hpp>
#include <sstream>

#include "libraft/base/check.h"
#include "tests/fuzz/target.h"
#include "tools/common/cluster/contexts.h"
#include "tools/kvctl/keys/txn_parser.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/transfer/import_line.h"
#include "tools/kvctl/transfer/json_document.h"

namespace fuzz {
namespace {

/// Every key that import accepts survives another export and import.
tools::Outcome<void> check_imported(const tools::kvctl::ImportLine& line, std::size_t) {
  mvccpb::KeyValue kv;
  kv.set_key(line.key);
  kv.set_value(line.value);
  kv.set_create_revision(2);
  kv.set_version(1);
  std::istringstream exported(tools::kvctl::kv_json(kv, {.is_export = true}));
  tools::kvctl::ImportLine again;
  const auto keep = [&again](tools::kvctl::ImportLine read, std::size_t) {
    again = std::move(read);
    return tools::Outcome<void>();
  };
  RAFT_CHECK(tools::kvctl::read_import(exported, keep) && again.key == line.key && again.value == line.value);
  RAFT_CHECK(line.ttl >= 0 && (line.had_lease || (line.ttl == 0 && line.lease == 0)));
  return {};
}

/// The outline of a document and the elements of its list are what an ordinary parser finds.
void check_document(std::string_view input) {
  tools::kvctl::JsonDocument document;
  boost::system::error_code error;
  document.write(input, error);
  if (!error) document.finish(error);
  boost::system::error_code wanted_error;
  const boost::json::value wanted = boost::json::parse({input.data(), input.size()}, wanted_error);
  RAFT_CHECK(error.failed() == wanted_error.failed());
  if (error) return;
  boost::json::value whole = document.outline();
  boost::json::value* const list = whole.is_object() ? whole.get_object().if_contains("kvs") : &whole;
  const auto add = [list](const boost::json::value& element) {
    list->get_array().push_back(element);
    return true;
  };
  if (list != nullptr && list->is_array()) RAFT_CHECK(document.for_each_element(add).has_value());
  // Boost.JSON reads 0E777 as NaN, which does not equal itself.
  RAFT_CHECK(whole == wanted || boost::json::serialize(whole) == boost::json::serialize(wanted));
}

void parse_kvctl_input(std::string_view input) {
  check_document(input);
  using enum tools::kvctl::ImportFormat;
  for (const auto format :
       std::vector<std::optional<tools::kvctl::ImportFormat>>{std::nullopt, kKvctl, kEtcdctl, kConsul}) {
    std::istringstream keys{std::string(input)};
    const auto imported = tools::kvctl::read_import(keys, check_imported, format);
    RAFT_CHECK(imported || imported.error().text.starts_with("line ") ||
               imported.error().text.starts_with("element ") ||
               imported.error().text.starts_with("the input is empty"));
  }
  std::istringstream settings{std::string(input)};
  const auto saved = tools::parse_saved_settings(settings, "file");
  RAFT_CHECK(saved ||
             (saved.error().exit == tools::kExitConfig && saved.error().text.starts_with("file line ")));
  std::istringstream transaction{std::string(input)};
  const auto request =
      tools::kvctl::parse_transaction(transaction, [](std::string_view) {}, [] { return true; });
  RAFT_CHECK(request || request.error().text.starts_with("line "));
}

}  // namespace

const Target kKvctlInput{
    .name = "kvctl_input",
    .parse = parse_kvctl_input,
    .corpus =
        [] {
          return std::vector<std::string>{
              R"({"key":"a","value_b64":"/w==","lease":7,"ttl":60}
                 {"key":"b","value":"","lease":"1f","ttl":"1m"})",
              R"({"header":{"revision":3},"kvs":[{"key":"YQ==","create_revision":2,"version":1,"value":"MQ=="}],"count":1})",
              R"({"key":"YQ==","create_revision":2,"version":1,"value":"MQ==","lease":7})",
              R"({"key":"app/port","create_revision":2,"version":1,"value":"5432"}
                 {"create_revision":2,"key":"a.b","value":"true","version":1})",
              R"([{"key":"a","flags":1,"value":"MQ=="},
                  {"key":"b/","flags":0,"value":null}])",
              R"([0E777])",
              "context = b\n# text\nuser = 'u'\n[b]\r\ntimeout=3s\ncert = c.crt\n",
              "value(\"a\") = \"1\"\n\nput 'a b' \"\\x00\" --lease 1f\n\ndel \"\" --prefix --all\n\n\n"};
        },
};

}  // namespace fuzz
