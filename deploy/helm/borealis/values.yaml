# One release is one region: docs/operate/kubernetes.md

# Build it from the Dockerfile. There is no public one.
image:
  repository: borealis
  # Default: the chart's appVersion.
  tag: ''
  pullPolicy: IfNotPresent
  pullSecrets: []

# 1 or 3. Three hosts keep six copies, and survive the loss of any one.
hosts: 1

# The name of the region, as in its ARNs. It cannot be changed later.
region: local-1

# Clusters to create, with these defaults. Removing an entry or one of its values changes nothing.
clusters: []
#  - name: shop
#    engine: postgres      # or mysql
#    version: '17'         # default: that of the image
#    database: shop        # default: the engine's
#    readers: 1            # default: 1 with three hosts, otherwise 0
#    class: db.t4g.medium  # default: db.t4g.micro, or db.t4g.small from 16 GiB

# The disk of each host. Kubernetes cannot change these for an existing release.
storage:
  size: 50Gi
  className: ''

# They cover all instances of a host, also those that it takes over from a lost one. Each needs the memory of its class
# and 0.5 GiB more, and the host itself 1.5 GiB.
resources:
  requests:
    cpu: '1'
    memory: 8Gi
  limits:
    memory: 8Gi

rootKey:
  # A Secret with the key `root.key`. Default: the first pod creates RELEASE-root-key.
  existingSecret: ''

# Without a store, nothing is backed up. Set `bucket` or `existingClaim`.
backups:
  # s3://BUCKET/PREFIX
  bucket: ''
  region: ''
  # The URL of another S3 than Amazon's.
  endpoint: ''
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Default: the role of the service account.
  existingSecret: ''
  # A PersistentVolumeClaim that all hosts can mount.
  existingClaim: ''

serviceAccount:
  annotations: {}

fuse:
  # The resource of another device plugin that offers /dev/fuse. Default: the chart runs its own.
  resource: ''
  kubeletDirectory: /var/lib/kubelet

# Whether hosts must be on different nodes and in different zones: required, preferred or none.
# Zones need the label topology.kubernetes.io/zone on the nodes.
spreading:
  nodes: required
  zones: required
nodeSelector: {}
tolerations: []
priorityClassName: ''
podAnnotations: {}

networkPolicy:
  enabled: true
  # NetworkPolicy peers that may reach the databases, and the API with /metrics. Default: the pods of the namespace.
  clients:
    - podSelector: {}
  apiClients:
    - podSelector: {}

# A PodMonitor and the alert rules, for the Prometheus Operator.
monitoring:
  enabled: false
  labels: {}

clusterDomain: cluster.local

# Further settings of Borealis, and the files that they name.
env: []
volumes: []
volumeMounts: []

# Pods start nothing, so that you can run `borealis host recover` or `borealis region restore` in them.
rescue: false
# Lets `helm upgrade` restart a working host while another one is not ready.
rolloutWhileDegraded: false
