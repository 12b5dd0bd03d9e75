{{- with .Values.networkPolicy }}
{{- if .enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "borealis.metadata" (list $ "") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "borealis.labels" (list $ "host") | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "borealis.labels" (list $ "host") | nindent 14 }}
    {{- /* A rule without peers would admit everyone. */}}
    {{- with .clients }}
    # The fixed ports behind the Services of clusters and proxies.
    - from: {{ toJson . }}
      ports: [{ port: 20000, endPort: 29999 }]
    {{- end }}
    {{- with .apiClients }}
    - from: {{ toJson . }}
      ports: [{ port: api }]
    {{- end }}
{{- end }}
{{- end }}
