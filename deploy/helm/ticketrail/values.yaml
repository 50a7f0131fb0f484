# docs/kubernetes.md explains how to install, connect, upgrade and scale.

image:
  # Required. No public registry has the image: build it from deploy/Dockerfile, and push it to yours.
  repository: ""
  # Empty means the chart's version.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# The first three found the cluster, and any further ones join it.
nodes: 3
# A node's id is its pod's number. After a lost volume, give that pod an id that was never used, such as {"2": 12}.
nodeIds: {}

# Kubernetes cannot change these two after the installation. To get larger volumes, edit their claims.
storage:
  size: 20Gi
  # Empty means the default class.
  className: ""

# A node refuses publishes at 60 % of the memory limit.
resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 2Gi}

# gRPC, on port 7400, is always on.
protocols:
  amqp: false            # 5672 and 5671: RabbitMQ's clients, AMQP 1.0 and Service Bus
  amqpManagement: false  # 15672: RabbitMQ's HTTP API
  serviceBus: false      # 5300: the administration API of Service Bus
  redis: false           # 6379
  sqs: false             # 9324: SQS and SNS
  kafka: false           # 9092
  openwire: false        # 61616
  stomp: false           # 61613
  mqtt: false            # 1883

# The web console, on port 7490 of the Service NAME-console.
console:
  enabled: true

# A Service NAME-external, with gRPC and the chosen protocols.
external:
  enabled: false
  # Also the console.
  console: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # Required: the DNS name or IP address that outside clients use, without a port. The certificate gets it, and all of Kafka's clients are told it.
  host: ""
  # By the names of the Service's ports, such as {clients: 30400, kafka: 30092}. With the type NodePort, Kafka needs one.
  nodePorts: {}
  annotations: {}
  loadBalancerSourceRanges: []

# Without `existingSecret` or `issuerRef`, the chart makes a CA and a certificate, both for ten years.
tls:
  # A Secret with tls.crt, tls.key and ca.crt. The certificate needs the DNS names `ticketrail` and `ticketrail-node`, and for the
  # clients of other brokers also the names that they connect to: that of the Service, those of the pods, and `external.host`.
  existingSecret: ""
  # An issuer of cert-manager that fills in ca.crt, such as {kind: ClusterIssuer, name: company}.
  issuerRef: {}
  # Further DNS names and IP addresses for the certificate.
  extraNames: []
  # Raise it to get a new certificate from the chart's CA.
  revision: 1

# Secrets that the chart otherwise makes. Argo CD and `helm template` cannot keep those, so they need these and one of the two above.
existingSecrets:
  # With the key `token`: the first token of the user `admin`.
  admin: ""
  # With the key `key`: 64 hexadecimal digits, from which access keys are derived.
  signingKey: ""
  # With the key `password`: that of the user `prometheus`.
  prometheus: ""

archive:
  # Such as s3://shop-archive/prod. Empty turns nothing on, and nothing off.
  url: ""
  endpoint: ""
  region: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  existingSecret: ""
  # Use the role of the pod or the machine instead. This may ask the cloud's metadata address.
  useRole: false
  # Flags of `ticketrail archive enable`, such as ["--keep-local=10GiB"].
  flags: []

# Single sign-on: see docs/single-sign-on.md.
oidc:
  # As `providers` in the file of that page:
  #   company:
  #     issuer: https://login.example.com/realms/staff
  #     console: {client_id: ticketrail-console, client_secret_file: console.secret}
  #     rules: [{claims: {groups: platform}, allow: [{rights: [admin]}]}]
  providers: {}
  # A relative path in `client_secret_file` or `ca` is a key of this Secret.
  existingSecret: ""
  # With a rule, pods log in with the tokens of their service accounts.
  serviceAccounts:
    # kubectl get --raw /.well-known/openid-configuration shows it.
    issuer: https://kubernetes.default.svc.cluster.local
    audiences: [ticketrail]
    rules: []

# Both need the Prometheus Operator.
prometheus:
  # A ServiceMonitor, and the user `prometheus` as which it scrapes.
  monitor: false
  # A PrometheusRule with Ticketrail's alerts.
  rules: false
  # The labels by which your Prometheus selects both.
  labels: {}

# Further settings of docs/configuration.md, such as {kafka: {default_partitions: 6}}.
config: {}

# `required` keeps each node on a machine of its own. `preferred` lets a test cluster have fewer machines.
antiAffinity: required
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
serviceAccountAnnotations: {}
# OpenShift assigns the ids itself: set these three to null there.
podSecurityContext: {runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# Set it if pods have IPv6 addresses.
ipv6: false
clusterDomain: cluster.local

# Lets an upgrade remove nodes, or restart them while one is down.
skipUpgradeChecks: false
