apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "borealis.metadata" (list . "") | nindent 2 }}
  annotations:
    # For checks.yaml. Leaving rescue mode stops no writes.
    borealis.internal/pod: {{ ternary "" (include "borealis.pod" . | sha256sum) .Values.rescue | quote }}
spec:
  replicas: {{ .Values.hosts }}
  serviceName: {{ .Release.Name }}-hosts
  # No host is ready without a second one.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels: {{- include "borealis.labels" (list . "host") | nindent 6 }}
  template: {{- include "borealis.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: home
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
---
# Gives each pod the DNS name that it advertises, also while it catches up.
apiVersion: v1
kind: Service
metadata: {{- include "borealis.metadata" (list . "-hosts") | nindent 2 }}
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  publishNotReadyAddresses: true
  selector: {{- include "borealis.labels" (list . "host") | nindent 4 }}
  ports:
    - { name: relay, port: 7400 }
---
apiVersion: v1
kind: Service
metadata: {{- include "borealis.metadata" (list . "") | nindent 2 }}
spec:
  selector: {{- include "borealis.labels" (list . "host") | nindent 4 }}
  ports:
    - { name: api, port: 8200, targetPort: api }
{{- if gt (int .Values.hosts) 1 }}
---
# With one host, a budget would block every drain of its node.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "borealis.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "borealis.labels" (list . "host") | nindent 6 }}
{{- end }}
