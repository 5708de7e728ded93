# Unknown values are refused, except top-level keys that begin with "x-", which can hold YAML anchors.

# Number of nodes. Change it with "helm upgrade", which drains nodes before it removes them. The other pods are not restarted.
nodes: 3

# Number of nodes at the first installation; it never changes. If empty, the chart reads it from the installed release. Set it for tools
# that render the chart without cluster access (Argo CD), and when you install again over the volumes of a cluster that was scaled.
founders: ""

# The pod label that names a node's zone. Replicas are spread over zones. Empty = no zones.
zoneLabel: topology.kubernetes.io/zone

image:
  repository: whippet
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # [{name: ...}]

# An existing Secret with the keys root-username, root-password (letters and digits) and cluster-secret (at least 32 bytes). If empty, one is
# generated at the first installation and kept. Set it for tools that render the chart without cluster access (Argo CD), which would
# otherwise generate new secrets on every sync.
existingSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as created by cert-manager. If set, clients must use TLS, and replication traffic is
  # encrypted. The certificate must cover NAME.NAMESPACE.svc and *.NAME-nodes.NAMESPACE.svc, where NAME is the StatefulSet's name.
  secretName: ""

kafka:
  # For Kafka clients outside Kubernetes: the host:port at which they reach each node, in the order of the pods. If set, the pods also listen
  # on port 9094 (kafka-external) and advertise these addresses there. Route each address to that port of its pod. The list may be longer than
  # the number of nodes, and extending it restarts no pod. To apply a changed address to a pod that is not a founder, delete the pod.
  advertised: []
  # A Secret whose ca.crt has the CAs that sign client certificates. If set, Kafka clients must present such a certificate, and log in with it
  # instead of SASL. It needs tls.secretName. The settings kafka.tls.principal_rules, kafka.tls.client_auth and kafka.mechanisms refine this.
  # To keep SASL outside Kubernetes, add the settings kafka.listeners.0.mechanisms: [PLAIN] and kafka.listeners.0.client_auth: none.
  clientCASecretName: ""

schemaRegistry:
  # Serve the built-in schema registry on port 8081 of the client Service. See docs/schemas.md.
  enabled: false

mirror:
  # A Secret with the profiles of mirrors (NAME.toml) and the files that they name. Without it, no mirror can be created.
  # Changes of the Secret need no restart. See docs/operations/move-from-kafka.md.
  profilesSecretName: ""

# The object store of tiered topics: either location or claimName. See docs/operations/tiered-storage.md.
tiered:
  location: "" # s3://BUCKET/PREFIX
  secretName: "" # a secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and AWS_REGION or AWS_ENDPOINT_URL
  serviceAccountName: "" # an existing service account whose cloud role gives access to the bucket, instead of keys
  caSecretName: "" # a secret whose ca.crt verifies the S3 endpoint
  claimName: "" # an existing ReadWriteMany volume claim that user 65532 can write to, instead of a bucket

storage:
  size: 50Gi # to change it later, see "Volume size" in docs/operations/deploy.md
  className: "" # default: the cluster's default storage class

# A node derives its memory budgets from the memory limit.
resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 1Gi

# Any key of docs/reference/settings.md, for example "message_bus.connections_max": 5000, or connections_max: 5000 within message_bus. Lists
# are YAML lists. Entries of cluster.nodes are merged with those that the chart generates: "cluster.nodes.0.advertised_address": node0.example.com.
# A setting replaces the chart's own, such as node.zone or http.web_ui. An empty string counts as unset. A value can contain $(POD_NAME) or
# $(POD_INDEX), for example to give pods that are not founders an address: "node.advertised_address": node$(POD_INDEX).example.com.
settings: {}

# Before "helm upgrade" changes anything, a job waits until all nodes are ready, and fails the upgrade otherwise. It logs in with the secret's
# root credentials. Turn it off to repair a cluster by an upgrade, and for tools that also run this hook before the first installation.
upgradeCheck:
  enabled: true
  timeoutSeconds: 120

# Before "helm upgrade" removes pods, a job moves their replicas to the other nodes. It fails the upgrade after this long.
drain:
  timeoutSeconds: 21600

# Scheduled backups, enabled by setting a backup location in "place". See docs/operations/backup.md.
backup:
  place: "" # s3://BUCKET/PREFIX
  secretName: "" # a secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and AWS_REGION or AWS_ENDPOINT_URL
  serviceAccountName: "" # an existing service account whose cloud role gives access to the bucket, instead of keys
  caSecretName: "" # a secret whose ca.crt verifies the S3 endpoint
  schedule: "0 3 * * *"
  activeDeadlineSeconds: 72000 # a job is terminated after this long; the next one resumes its work

# These apply to every pod, including those of jobs. Of affinity, jobs take only nodeAffinity.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

# For the backup, drain and upgrade-check jobs: resources, or a replacement for any of the six values above. By default a job requests
# 50m of CPU and 128Mi, and is limited to 1Gi and to the nodes' CPU limit, if they have one. A drain needs that for each removed
# node, which a ResourceQuota must allow.
jobs: {}
