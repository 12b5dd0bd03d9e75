{{- if .Values.monitoring.enabled }}
{{- $metadata := include "borealis.metadata" (list . "") | fromYaml }}
{{- $_ := merge $metadata (dict "labels" .Values.monitoring.labels) }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{ toJson $metadata }}
spec:
  selector:
    matchLabels: {{- include "borealis.labels" (list . "host") | nindent 6 }}
  # As in deploy/prometheus/prometheus.yml.
  podMetricsEndpoints:
    - port: api
      params: { scope: [local] }
      honorLabels: true
      relabelings:
        - { targetLabel: job, replacement: borealis }
        - { targetLabel: region, replacement: {{ .Values.region | quote }} }
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ toJson $metadata }}
spec: {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}
