apiVersion: v2
name: kvd
description: A fault-tolerant key-value store with the etcd v3 API
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.27.0-0"
