# Number of voters. When you lower it, a Job first removes the surplus members.
replicas: 3
# Omit that Job under Argo CD and helm rollback. Set it for a first sync that also creates the imagePullSecrets.
omitScaleHook: false

image:
  repository: localhost/floe
  tag: latest
  pullPolicy: IfNotPresent
imagePullSecrets: []

clusterDomain: cluster.local
# Listen on IPv6 as well as IPv4. Required if the first address of a pod is an IPv6 address.
ipv6: false

# The namespaces of the clients and of Prometheus. Required without secrets.tls. A NetworkPolicy admits the release's
# namespace to all ports, and these to the Ice, NATS, RMR and metrics ports; with secrets.tls, also to 7400 and 7480.
# [] admits no other namespace. ["*"] omits the policy, which federation.serviceType requires.
clientNamespaces:

# The ranges that may use the plaintext Ice, NATS, RMR, REST and metrics ports.
# If unset or []: all private ranges. With secrets.tls: none, and Ice and RMR are closed.
# It does not cover --ice-ssl in extraArgs, whose clients need a certificate or --allow-from=ice-ssl=CIDR.
allowFrom:
# The ranges that may read the metrics on port 7481, which name the topics. If empty, allowFrom decides.
metricsFrom: []

# A pod that lost its volume or was removed joins again when it starts.
rejoin: true
# Members that are silent for this long are removed, down to three voters. At least 1m, or "off".
autoRemove: 2m
# How long a pod that is updated, evicted or deleted keeps running while the majority depends on it. 0 turns this off.
stopWaitSeconds: 3600

# Names of existing Secrets.
secrets:
  # Keys ca.crt, and POD.crt and POD.key for each pod. Without it the peer and API ports are plaintext.
  tls: ""
  # Key "key": the gossip encryption key in base64. Required with tls.
  gossip: ""
  # One key for each pod that joins an existing cluster with TLS or tokens. If empty, the pods watch the Secret
  # NAME-join, which need not exist. If set, a pod that is not a member does not start without its key.
  joinTokens: ""
  # Key ca.crt: the CAs of the clusters that this one links to or from. Requires tls.
  clustersCa: ""
  # Key "token": a token of the role cluster, for the Jobs that remove members.
  # Required to scale down with tokens but no tls.
  adminToken: ""

# The Service NAME-links, through which other floe clusters link to this one.
federation:
  # LoadBalancer or NodePort. Empty for no Service.
  serviceType: ""
  # Who may connect to a LoadBalancer. Required without secrets.tls.
  sourceRanges: []
  annotations: {}

# An RMR route table (--set-file routes=FILE). Pods reload it without a restart. With secrets.tls,
# it requires allowFrom.
routes: ""

# Stand in for rtmgr: see values-ric.yaml. With secrets.tls, it requires allowFrom.
ric:
  enabled: false
  # The Services are service-NAME-http and service-NAME-rmr.
  name: ricplt-rtmgr
  # rtmgr's configuration (--set-file ric.config=FILE). If empty, configmap-NAME-rtmgrcfg must exist.
  config: ""
  # Run beside rtmgr: leave its Services and ConfigMap alone, and start a new cluster with --rtg-standby.
  standby: false
  # Send no table to any unknown application, not only to unregistered xApps (--rtg-known-only).
  knownOnly: false

# Serve NATS clients on port 4222.
nats: false
# Serve NATS over WebSocket on port 4223, as browsers use it. It does not need nats.
natsWebSocket:
  enabled: false
  # The web pages that may connect, such as https://app.example.com; "*" for any. Other programs need no entry.
  origins: []

# More flags of floe start, such as --timing=wan.
extraArgs: []
extraEnv: []

# Fixed at install; docs/operate/kubernetes.md shows how to grow the volumes.
storage:
  size: 10Gi
  # Empty for the default class.
  className: ""

# Event backlogs take a quarter of the memory limit, at most 256 MiB, and then spill to the volume.
resources:
  requests: {cpu: 250m, memory: 512Mi}
  limits: {memory: 1Gi}

# "required" never puts two pods on one machine. "preferred" also fits a one-machine cluster.
antiAffinity: preferred
# A podAntiAffinity here replaces antiAffinity. The chart's Jobs get only the nodeAffinity.
affinity: {}
# A constraint without a labelSelector counts the pods of this release.
topologySpreadConstraints: []
priorityClassName: ""
nodeSelector: {}
tolerations: []
podAnnotations: {}
# Leave the pods' user and groups to the platform, as OpenShift requires. Otherwise they are 65532.
platformUser: false

# Needs the Prometheus Operator. With secrets.tls, it requires metricsFrom or allowFrom.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # A Secret with a floe token under the key "token". Under "access default deny", metrics name topics only with one.
  tokenSecret: ""

# For helm template only: the pod on whose volume templates/recover.yaml runs floe recover.
recover: ""
# With recover: all surviving pods, separated by spaces. The state of the first is kept. Empty if there is only one.
survivors: ""
# With recover: print what would be done, change nothing, and fail.
preview: false
# With recover: use the files from before the last recovery, to repeat it with the survivors in another order.
startOver: false
# With recover: let that pod join without its newer changes, if it refuses to start because it was ahead of the first
# survivor.
discardNewer: false
# For helm template only: the pod whose volume templates/restore.yaml restores a backup into.
restore: ""
# More flags for that restore, such as --take-over.
restoreArgs: []
# Gives that restore --standby, for a rehearsal.
restoreStandby: false
