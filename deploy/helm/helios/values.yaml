# See docs/kubernetes.md.

# The prefix of all object names. By default it is the release's name, followed by "-helios" unless
# it contains that word. It cannot change after the installation.
fullnameOverride: ""
# The DNS domain of the Kubernetes cluster. It cannot change either.
clusterDomain: cluster.local

# The image built from deploy/Dockerfile. The repository and the tag are required.
image:
  repository: ""
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

# Raising this adds pods and moves data to them. Lowering it is refused until those shards are drained.
shards: 3
# Standbys of each shard, besides its primary.
standbys: 1
# A hook that refuses to remove a shard in use. Turn it off for Argo CD, which runs it before every sync.
drainCheck: true
# How long a node or observer that is asked to stop may wait for another to take over.
stopGraceSeconds: 600

# A Secret with the keys cluster-secret and password. By default the chart generates one.
existingSecret: ""

# The user and group of all processes, and the group of their volumes.
userID: 65532

# Keeps the nodes of a shard apart, and the observers too.
antiAffinity:
  mode: required # or preferred, if Kubernetes has fewer machines than that needs
  topologyKey: kubernetes.io/hostname

# The primaries and standbys.
node:
  haProfile: default # or fast, which shortens a failover
  storage: {size: 20Gi, className: ""} # fixed after the installation
  resources: # Helios derives its memory budget from the limit
    requests: {cpu: "1"} # Kubernetes takes the memory request from the limit
    limits: {memory: 2Gi}
  env: {} # further flags by their variables, such as HELIOS_LOG_LEVEL: debug
  nodeSelector: {}
  tolerations: []

observer:
  replicas: 3 # 1, 3 or 5; fixed after the installation
  storage: {size: 4Gi, className: ""}
  resources:
    requests: {cpu: 100m}
    limits: {memory: 512Mi}
  env: {}
  nodeSelector: {}
  tolerations: []

router:
  replicas: 2
  defaultStrategy: auto # tables stay on one shard until they grow; hash spreads them at once
  tlsSecret: "" # a Secret with tls.crt and tls.key; by default each router generates a certificate
  resources:
    requests: {cpu: "1"}
    limits: {memory: 1Gi}
  env: {}
  nodeSelector: {}
  tolerations: []

# The Service in front of the routers.
service:
  type: ClusterIP
  port: 5432
  annotations: {}

reshard:
  maxMBPerSecond: null # null: each shard's rate follows its clients; 0 is no limit

# The pods of the reshard, the drain check and the backup.
job:
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}
  nodeSelector: {}
  tolerations: []

# Takes a snapshot, and then prunes the repository. It needs either existingClaim or s3.url.
backup:
  enabled: false
  schedule: "0 3 * * *"
  keep: 14d
  deadlineSeconds: 72000 # after which a backup is given up, so that the next can start
  existingClaim: "" # a PersistentVolumeClaim
  s3:
    url: "" # s3://BUCKET/PREFIX
    endpoint: "" # the server's URL, if it is not Amazon's
    credentialsSecret: "" # a Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and optionally AWS_REGION
    caConfigMap: "" # a ConfigMap with ca.crt; HTTPS needs it, because the image has no CA certificates
  keySecret: "" # a Secret whose entry "key" encrypts the repository

# The two objects need the Prometheus Operator.
monitoring:
  podMonitor: false
  prometheusRule: false
  allowFrom: [] # networks that may read /metrics, such as that of the pods; podMonitor needs one
  labels: {} # by which Prometheus selects the two objects
