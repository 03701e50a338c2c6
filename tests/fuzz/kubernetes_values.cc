#include "libraft/base/check.h"
#include "libraft/base/escape.h"
#include "tests/fuzz/target.h"
#include "tests/support/kubernetes_objects.h"
#include "tools/common/keys/kubernetes.h"

namespace fuzz {

/// Values of keys, as the option --decode reads them.
const Target kKubernetesValues{
    .name = "kubernetes_values",
    .parse =
        [](std::string_view input) {
          const auto yaml = tools::kubernetes_yaml(input);
          RAFT_CHECK(yaml.has_value() == tools::kubernetes_json(input).has_value());
          RAFT_CHECK(!yaml || raft::printable_text(*yaml) == *yaml);
        },
    .corpus =
        [] {
          namespace k8s = kubernetes_objects;
          return std::vector<std::string>{
              k8s::pod(), k8s::object("Secret", k8s::bytes(2, k8s::bytes(1, "a") + k8s::bytes(2, "\xff"))),
              "k8s:enc:aescbc:v1:key1:\x01"};
        },
};

}  // namespace fuzz
