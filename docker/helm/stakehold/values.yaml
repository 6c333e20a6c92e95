# docs/operations/kubernetes.md describes the installation and the Secrets that it needs.

image:
  repository: stakehold
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# These must agree with `stakehold init`, and cannot change afterwards.
founders: 3
tls: true
clusterDomain: cluster.local
ports:
  http: 8080
  quic: 9080

# "[::]" for pods with IPv6 addresses.
listen: 0.0.0.0

# Run `stakehold found` after `helm install`. Turn it off if a tool runs install hooks on every sync.
found: true

# Give the storage pods the CA's key, without which no node can join.
admitNodes: true

# How long a stopping node keeps serving while its endpoint is withdrawn, and then finishes requests in flight.
drainDelayMs: 5000
drainMs: 10000

# Settings of all nodes, with _ for the dot, such as `limits_account_rate: 500`.
settings:
  log_format: json

# Added to the pods of all nodes, in the form of a pod's `env`, `volumes` and `volumeMounts`.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# A ConfigMap with the key ca-certificates.crt. The image has no CA bundle, so nodes and the backup need one for https.
caConfigMap: ""

storage:
  # Pods beyond the founders join with a token. Decommission a node before you lower this.
  replicas: 3
  # Keep the number of replicas that an autoscaler has set.
  autoscaled: false
  volume:
    size: 50Gi
    # Empty for the default class.
    className: ""
  # DoNotSchedule needs a zone label on the machines.
  zoneSpread: DoNotSchedule
  resources:
    requests:
      cpu: "1"
      memory: 2Gi
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

edge:
  replicas: 0
  autoscaled: false
  volume:
    size: 2Gi
    className: ""
  zoneSpread: ScheduleAnyway
  resources:
    requests:
      cpu: 500m
      memory: 512Mi
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

# The Service for clients, named after the release.
service:
  # storage or edge
  component: storage
  type: ClusterIP
  annotations: {}

# The Betfair-compatible API and its stream, with the Service RELEASE-exchange. It selects `service.component`.
exchangeApi:
  enabled: false
  port: 8441
  streamPort: 9441
  serviceType: ClusterIP
  serviceAnnotations: {}

payments:
  # A Secret with the key stripe.secrets, generic.secrets or both. The providers' URLs go in `settings`.
  secret: ""

encryption:
  # A Secret with the key encryption.keys. Nodes and backups then encrypt their data with it.
  secret: ""

ledgerLog:
  # A Secret with the key log.key. Storage nodes then sign the ledger log with it.
  secret: ""

backup:
  enabled: false
  # Set either `claim`, an existing PersistentVolumeClaim, or `s3.url`.
  claim: ""
  s3:
    # s3://BUCKET/PREFIX
    url: ""
    region: ""
    # Empty for AWS.
    endpoint: ""
    # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
    keysSecret: ""
    # Use the role of `serviceAccountName` instead of keys.
    cloudIdentity: false
    # Replaces the top-level `caConfigMap` for the backup.
    caConfigMap: ""
  serviceAccountName: ""
  resources: {}
  prune:
    enabled: true
    schedule: "30 4 * * *"
    keep: 7d

# The fraud watcher.
watch:
  enabled: false
  # A ConfigMap with the key watch.toml. Empty for the default rules.
  settingsConfigMap: ""
  volume:
    size: 2Gi
    className: ""
  resources: {}
