{{- $clusters := list }}
{{- range .Values.clusters }}
{{- $clusters = append $clusters (set (deepCopy .) "engine" (.engine | default "postgres")) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "borealis.metadata" (list . "-values") | nindent 2 }}
data:
  hosts: {{ .Values.hosts | quote }}
  clusters: {{ toJson $clusters | quote }}
  rootKeySecret: {{ .Values.rootKey.existingSecret | default (printf "%s-root-key" .Release.Name) | quote }}
  rescue: {{ .Values.rescue | quote }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "borealis.metadata" (list . "") | nindent 2 }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "borealis.metadata" (list . "") | nindent 2 }}
rules:
  # Their names follow those of the clusters.
  - apiGroups: ['']
    resources: [services, secrets]
    verbs: [get, list, create, update, delete]
  - apiGroups: ['']
    resources: [configmaps]
    verbs: [create]
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [{{ .Release.Name }}-values]
    verbs: [get]
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [{{ .Release.Name }}-region]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "borealis.metadata" (list . "") | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }} }
subjects:
  - { kind: ServiceAccount, name: {{ .Release.Name }}, namespace: {{ .Release.Namespace | quote }} }
