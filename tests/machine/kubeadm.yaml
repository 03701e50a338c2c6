# The end of the file for kubeadm init in man/guides/kubernetes.md. It adapts Kubernetes to the machine, and does not concern kvd.
encryptionAlgorithm: ECDSA-P256
proxy: {disabled: true}
dns: {disabled: true}
apiServer:
  certSANs: [127.0.0.1]
  # Otherwise its watches delay each stop by 30 seconds.
  extraArgs: [{name: shutdown-watch-termination-grace-period, value: 1s}]
  extraVolumes: [&programs {name: programs, hostPath: /opt/kubernetes, mountPath: /opt/kubernetes, readOnly: true}]
  extraEnvs: &less_garbage_collection [{name: GOGC, value: "400"}]
controllerManager: &controller
  extraVolumes: [*programs, {name: certificates, hostPath: /etc/kubernetes/pki, mountPath: /pki, readOnly: true}]
  extraEnvs: *less_garbage_collection
  extraArgs:
    # With an election, they would exit whenever the API server is stopped.
    - {name: leader-elect, value: "false"}
    # Without a certificate, they would compute an RSA key at each start.
    - {name: tls-cert-file, value: /pki/apiserver.crt}
    - {name: tls-private-key-file, value: /pki/apiserver.key}
scheduler: *controller
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
nodeRegistration:
  taints: []
  ignorePreflightErrors: [NumCPU, SystemVerification]
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
clusterDNS: [10.0.0.1]
makeIPTablesUtilChains: false
