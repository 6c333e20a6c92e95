# docs/operations/kubernetes.md describes the installation and the Secrets that it needs.

image:
  repository: stakehold
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# These are as `stakehold init` recorded them. The chart refuses others.
founders: 3
# With false, clients and the chart's own pods send tokens in the clear.
tls: true
clusterDomain: cluster.local
ports:
  http: 8080
  quic: 9080

# "[::]" for pods with IPv6 addresses.
listen: 0.0.0.0

# Run `stakehold found` after `helm install`, unless this cluster was founded before. A tool that only renders the chart
# cannot tell, and needs false after its first sync.
found: true

# Give the storage pods the CA's key, from the Secret RELEASE-ca. They need it only while nodes join.
admitNodes: false

# How long a stopping node keeps serving while its endpoint is withdrawn, and then finishes requests in flight.
drainDelayMs: 5000
drainMs: 10000

# Settings of all nodes, with _ for the dot, such as `limits_account_rate: 500`. A cluster setting changes once the
# storage pods have restarted, and keeps its value if you remove it here.
settings:
  log_format: json

# Added to the pods of all nodes, in the form of a pod's `env`, `volumes` and `volumeMounts`.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# A ConfigMap with the key ca-certificates.crt. The image has no CA bundle, so nodes and the backup need one for https.
caConfigMap: ""

storage:
  # Pods beyond the founders join with a token. The chart removes a pod only after its node is decommissioned.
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

# A port with all metrics, without a token or TLS. Only the headless Services carry it.
metrics:
  enabled: false
  port: 8090
  # Who may connect to it, in the form of a NetworkPolicy's `from`.
  from: []
  # The policy leaves the nodes' other ports open to all. Turn it off if you have your own.
  networkPolicy: true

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

# Each of the next three must be set up or declined.
encryption:
  # A Secret with the key encryption.keys. Nodes and backups then encrypt their data with it.
  secret: ""
  declined: false

ledgerLog:
  # A Secret with the key log.key. Storage nodes then sign the ledger log with it.
  secret: ""
  declined: false

backup:
  enabled: false
  # Also for a backup that runs outside the chart.
  declined: false
  # Replaces `encryption.secret` for the backup.
  encryptionSecret: ""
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
    # Upload the backup without a key, although it holds second factors and signing secrets.
    unencrypted: false
    # Allow an `endpoint` without TLS.
    allowPlain: false
  serviceAccountName: ""
  resources: {}
  prune:
    enabled: true
    schedule: "30 4 * * *"
    keep: 7d

# The fraud watcher.
watch:
  enabled: false
  # A Secret whose key `token` is a service key with the role risk.
  tokenSecret: ""
  # A ConfigMap with the key watch.toml. Empty for the default rules.
  settingsConfigMap: ""
  volume:
    size: 2Gi
    className: ""
  resources: {}
