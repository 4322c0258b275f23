# docs/guides/INSTALLING.md explains the chart. Database and broker are not part of it.

# relmq.json, with the keys of docs/CONFIGURATION.md.
config: {}

# Secret variables, such as RELMQ_MYSQL_URL, RELMQ_RABBITMQ_URL and RELMQ_SERVE_PASSWORD. The chart makes a Secret of
# them, which Helm also keeps in the release. Or name your own Secret in common.existingSecret.
secrets: {}

# For all parts. Each part below takes the same keys: its maps are merged with these, and other values replace these.
common:
  image: "" # required, such as registry.example.org/relmq:0.8.0
  existingSecret: "" # instead of `secrets`; each key becomes a variable
  env: # NAME: value, or NAME: {valueFrom: ...}
    RELMQ_LOG_FORMAT: json
  resources:
    requests: { cpu: 50m, memory: 64Mi }
  volumes: []
  volumeMounts: []
  labels: {} # of the pods
  annotations: {}
  container: {} # merged into the container, such as imagePullPolicy
  pod: {} # merged into the pod's spec, such as imagePullSecrets, nodeSelector or initContainers

# Relays share the outbox.
relay:
  replicas: 2

# Only if the configuration has queues or sagas. One replica works on a queue and the others stand by, unless the queue
# has `partitions`, or `config.broker` is "none".
consumer:
  replicas: 2

# Lets KEDA 2.19 or later scale the consumers by their due messages, up to consumer.replicas.
autoscaling:
  enabled: false
  minReplicas: 0
  messagesPerReplica: 100
  pollingInterval: 10 # seconds; a message waits that long for the first consumer, and for its start
  cooldownPeriod: 300 # seconds without a due message, before the last consumer stops

# Alerts, metrics and the page.
serve:
  replicas: 1
  env:
    RELMQ_SERVE_HOST: 0.0.0.0 # "::" in a cluster with IPv6

# `relmq parked watch`, which moves parked messages into a table.
watch:
  replicas: 0

# `relmq setup`, before each install and upgrade.
setup:
  enabled: true

# `relmq reconcile --due`, if the configuration has checks.
checks:
  enabled: true
  schedule: "*/5 * * * *"

# For the Prometheus Operator.
monitoring:
  serviceMonitor: false
  rules: false # they cover all releases, so turn them on in one
  labels: {} # by which your Prometheus selects the two
