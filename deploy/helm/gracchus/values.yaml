image:
  # Where you have pushed the image. The minimal one does not work, because the chart's scripts need a shell.
  repository: gracchus
  # The default is the chart's version. A digest may follow, as in 1.0.0@sha256:...
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
# The name of the StatefulSet and the bootstrap Service. The default is RELEASE-gracchus.
fullnameOverride: ""

# A node's id is its pod's ordinal. Every node is a broker, and the first `controllers` nodes are controllers too.
replicas: 3
# 1, 3, 5 or 7, and at most `replicas`.
controllers: 3
# The default is derived from the namespace and the release name. It cannot change while there is data.
clusterId: ""
clusterDomain: cluster.local

# Keys of server.properties. They override the chart's own. On the command line: --set 'config.num\.partitions=3'
config: {}

# Kubernetes does not let these change after the installation.
storage:
  # Each node has a claim for each log directory.
  logDirs: 1
  size: 100Gi
  storageClass: ""

zones:
  # Spreads the pods over zones, and uses a pod's zone as its broker.rack. Needs Kubernetes 1.35.
  enabled: false

tls:
  # A Secret with tls.key, tls.crt and ca.crt, as cert-manager writes it. With it every Kafka listener uses TLS.
  secretName: ""

sasl:
  # A Secret whose keys are user names and whose values are their passwords. With it clients authenticate by SCRAM, and need
  # ACLs. The key `node` is required: it is the password of the nodes. Needs TLS.
  secretName: ""
  # Users who need no ACLs.
  superUsers: [admin]

# A Service for each broker, for clients outside Kubernetes.
external:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # The name that clients reach a broker by; {id} stands for its node id. With NodePort the default is the address of its host.
  host: ""
  # The port of each load balancer.
  port: 9094
  # The node port of broker 0. Each further broker has the next one.
  firstNodePort: 30092
  # {id} works in the values.
  annotations: {}
  # Allows external clients without SASL.
  insecure: false

metrics:
  # For the Prometheus Operator.
  serviceMonitor: false
  alerts: false
  # The labels by which your Prometheus selects those two.
  labels: {}
  # A ConfigMap for Grafana's sidecar.
  dashboard: false

# How long a stopping pod waits until its node can be restarted safely.
restartWaitSeconds: 600

resources:
  requests: { cpu: 500m, memory: 512Mi }
podAnnotations: {}
podLabels: {}
# Added to the nodes' pods, for example for a JAAS file or the variables of a configuration provider.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
serviceAccountName: ""
priorityClassName: ""
# Set this to null on OpenShift, which assigns them.
podSecurityContext: { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
nodeSelector: {}
tolerations: []
# The default prefers a different host for each node.
affinity: {}

# Apache Kafka's own Connect workers. Their REST API, on port 8083, has no authentication.
connect:
  enabled: false
  # Add your connectors to an image that is based on this one, and set plugin.path.
  image: apache/kafka:4.3.1
  replicas: 1
  # With SASL, the key of their password in its Secret. The user needs ACLs, or a place among the super users.
  user: connect
  # Keys of connect-distributed.properties.
  config: {}
  resources: {}
