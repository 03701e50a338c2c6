#include "tools/common/keys/kubernetes.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "tests/support/kubernetes_objects.h"

namespace tools {
namespace {

namespace k8s = kubernetes_objects;

TEST(KubernetesValues, HaveNamesForTheirMetadataAndNumbersForTheRest) {
  EXPECT_EQ(kubernetes_yaml(k8s::pod()), R"(apiVersion: v1
kind: Pod
metadata:
  name: web-1
  namespace: shop
  creationTimestamp: "2026-12-17T14:00:05Z"
  labels:
    tier: "no"
  ownerReferences:
    - kind: ReplicaSet
      controller: true
spec:
  2:
    - 1: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
    - 1: log
      2: "log:1"
  4: 30
status:
  1: Running)");
}

TEST(KubernetesValues, ShowBinaryDataInBase64) {
  const std::string data = k8s::bytes(2, k8s::bytes(1, "a") + k8s::bytes(2, "\xff")) +
                           k8s::bytes(2, k8s::bytes(1, "b") + k8s::bytes(2, "x\n"));
  EXPECT_EQ(kubernetes_json(k8s::object("Secret", data)),
            R"({"apiVersion":"v1","kind":"Secret","data":{"a":"base64:/w==","b":"x\n"}})");
  EXPECT_EQ(kubernetes_json(k8s::object("Pod", "\xff")),
            R"({"apiVersion":"v1","kind":"Pod","raw":"base64:/w=="})");
}

TEST(KubernetesValues, NameTheKeyWithWhichTheyAreEncrypted) {
  EXPECT_EQ(kubernetes_json("k8s:enc:aescbc:v1:key1:\x01:"),
            R"({"encrypted":{"provider":"aescbc","version":"v1","key":"key1"}})");
}

TEST(KubernetesValues, OtherValuesAreNotDecoded) {
  for (const std::string& value :
       {std::string(), std::string(R"({"kind":"Widget"})"), std::string("k8s\0", 4), std::string("k8s:enc:"),
        k8s::pod().substr(0, 50)})
    EXPECT_EQ(kubernetes_yaml(value), std::nullopt);
}

TEST(KubernetesValues, AreDecodedUpToALimit) {
  std::string deep = k8s::number(1, 1);
  for (int level = 0; level < 1000; ++level) deep = k8s::bytes(5, deep);
  const std::string json = kubernetes_json(k8s::object("Pod", deep)).value();
  EXPECT_EQ(std::ranges::count(json, '{'), 1 + 32);
  EXPECT_TRUE(json.contains("base64:"));
  std::string wide;
  for (int field = 0; field < 100'000; ++field) wide += k8s::number(1, 1);
  EXPECT_TRUE(kubernetes_json(k8s::object("Pod", k8s::bytes(5, wide))).value().contains(R"("5":"base64:)"));
}

}  // namespace
}  // namespace tools
