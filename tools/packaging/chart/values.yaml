# man/guides/helm-chart.md explains how to use these values.

# Required: where you have pushed the image of `tools/dev image`, with its tag.
image: ""
imagePullSecrets: []

# The number of members.
replicas: 3
# To change it, add or remove the member first, and then confirm that here with the old number.
resizeFrom: 0
# An upgrade is refused if it would stop a member while another one is down. With this, it changes only the pods that you delete.
repair: false

# The volume of each member. Kubernetes does not allow changing these later.
storage:
  size: 8Gi
  className: ""

# A secret with ca.crt, tls.crt and tls.key. All connections then use TLS, and clients need a certificate. It cannot be
# turned on or off later.
tlsSecret: ""
# Required without tlsSecret: every pod that can reach the members may read and change all data, even if users have passwords.
trustedNetwork: false

# More options of kvd, for example --member-list-without-login for Patroni.
extraArgs: []

backup:
  # An existing PersistentVolumeClaim for the backups. Without it, there are none.
  claim: ""
  # The retention. Without a value, it is 14 days, unless it has been longer on this claim.
  keepDays: null
  # More settings of the backup service, from kvsnap(1). REMOTE and ENCRYPT_TO need an image to which you have added rclone and age.
  settings: {}
  # A secret with rclone.conf, for REMOTE.
  rcloneSecret: ""
  # Fixed times for backups, such as "0 2 * * *". The service makes one whenever the newest is a day old.
  schedule: ""
  # Only when installing, with replicas 1: start from this file on the claim, or from the newest state with "latest".
  restore: ""
  # With "latest", if the claim has the backups of several clusters: the ID of one of them. The log of the pod lists them.
  history: ""

# These meet the Pod Security Standard "restricted". A value of null removes a field: on OpenShift, which assigns the IDs, do that for
# runAsUser, runAsGroup and fsGroup. With SELinux, add seLinuxOptions, so that the backup job can read the volume of a member.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65534
  runAsGroup: 65534
  fsGroup: 65534
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

resources:
  requests:
    cpu: 100m
    memory: 512Mi
podAnnotations: {}
nodeSelector: {}
tolerations: []
# By default, members prefer different nodes.
affinity: {}
