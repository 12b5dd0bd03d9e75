{{/* src/kubernetes/release.ts has the same labels and names. Takes (list $ COMPONENT). */}}
{{- define "borealis.labels" -}}
app.kubernetes.io/name: borealis
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Takes (list $ SUFFIX). */}}
{{- define "borealis.metadata" -}}
{{- $ := first . -}}
name: {{ $.Release.Name }}{{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels: {{- include "borealis.labels" (list $ "region") | nindent 2 }}
{{- end }}

{{- define "borealis.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{- define "borealis.scheduling" -}}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
priorityClassName: {{ .Values.priorityClassName | quote }}
enableServiceLinks: false
automountServiceAccountToken: false
{{- end }}

{{/* Each release has its own, so that it can be upgraded and uninstalled alone. */}}
{{- define "borealis.fuseResource" -}}
{{ .Values.fuse.resource | default (printf "%s.fuse.borealis.internal/%s" .Release.Namespace .Release.Name) }}
{{- end }}
