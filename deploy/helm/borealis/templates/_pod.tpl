{{/* The pod of a host. It does not depend on `hosts` or `clusters`, so that these change without a restart. */}}
{{- define "borealis.pod" -}}
{{- $backups := .Values.backups -}}
{{- $selector := dict "matchLabels" (include "borealis.labels" (list . "host") | fromYaml) -}}
{{- $terms := dict "required" (list) "preferred" (list) "none" (list) -}}
{{- range $what, $key := dict "nodes" "kubernetes.io/hostname" "zones" "topology.kubernetes.io/zone" }}
{{- $rule := get $.Values.spreading $what }}
{{- $term := dict "topologyKey" $key "labelSelector" $selector }}
{{- $term = ternary (dict "weight" 100 "podAffinityTerm" $term) $term (eq $rule "preferred") }}
{{- $_ := set $terms $rule (append (get $terms $rule) $term) }}
{{- end -}}
metadata:
  labels: {{- include "borealis.labels" (list . "host") | nindent 4 }}
  annotations: {{ toJson .Values.podAnnotations }}
spec:
  {{- include "borealis.scheduling" . | nindent 2 }}
  serviceAccountName: {{ .Release.Name }}
  # SIGTERM fails the host's writers over, and uploads the last commits.
  terminationGracePeriodSeconds: 180
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: {{ toJson $terms.required }}
      preferredDuringSchedulingIgnoredDuringExecution: {{ toJson $terms.preferred }}
  containers:
    - name: host
      {{- include "borealis.image" . | nindent 6 }}
      command: [catatonit, --, borealis, kubernetes, host{{ if .Values.rescue }}, --rescue{{ end }}]
      env:
        - { name: BOREALIS_KUBERNETES, value: '{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}' }
        - { name: BOREALIS_REGION, value: {{ .Values.region | quote }} }
        - { name: BOREALIS_API, value: '0.0.0.0:8200' }
        - { name: BOREALIS_PROBES, value: '0.0.0.0:8201' }
        - { name: BOREALIS_ROOT_KEY, value: /run/borealis-key/root.key }
        - { name: BOREALIS_VOLUMES, value: required }
        - { name: BOREALIS_LARGE_PAGES, value: none }
        - { name: NODE_COMPILE_CACHE, value: /var/lib/borealis/compiled }
        {{- $store := $backups.bucket | default (ternary "/var/lib/borealis-backups" "" (ne $backups.existingClaim "")) }}
        {{- range $name, $value := dict "BOREALIS_BACKUP_STORE" $store "AWS_REGION" $backups.region "AWS_ENDPOINT_URL_S3" $backups.endpoint }}
        {{- if $value }}
        - { name: {{ $name }}, value: {{ quote $value }} }
        {{- end }}
        {{- end }}
        {{- range .Values.env }}
        - {{ toJson . }}
        {{- end }}
      {{- with $backups.existingSecret }}
      envFrom: [{ secretRef: { name: {{ quote . }} } }]
      {{- end }}
      ports:
        - { name: api, containerPort: 8200 }
        - { name: probes, containerPort: 8201 }
      # The container is not privileged, so its engines cannot leave its cgroup.
      securityContext:
        capabilities:
          add: [SYS_ADMIN, SYS_PTRACE, NET_ADMIN, NET_RAW]
        seccompProfile: { type: RuntimeDefault }
        appArmorProfile: { type: Unconfined }
      resources: {{ toJson (merge (dict "limits" (dict (include "borealis.fuseResource" .) 1)) (deepCopy .Values.resources)) }}
      readinessProbe:
        httpGet: { path: /readyz, port: probes }
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 5
      {{- if not .Values.rescue }}
      # A pod may wait for the first one, and copies the engines before it listens.
      startupProbe:
        httpGet: { path: /livez, port: probes }
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 900
      livenessProbe:
        httpGet: { path: /livez, port: probes }
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 12
      {{- end }}
      volumeMounts:
        - { name: home, mountPath: /var/lib/borealis }
        - { name: root-key, mountPath: /run/borealis-key }
        - { name: region, mountPath: /etc/borealis/region, readOnly: true }
        - { name: service-account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
        {{- if $backups.existingClaim }}
        - { name: backups, mountPath: /var/lib/borealis-backups }
        {{- end }}
        {{- range .Values.volumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - { name: root-key, emptyDir: { medium: Memory, sizeLimit: 1Mi } }
    - { name: region, configMap: { name: {{ .Release.Name }}-region, optional: true } }
    # Every user could read the usual token, also those of the engines.
    - name: service-account
      projected:
        defaultMode: 256
        sources:
          - serviceAccountToken: { path: token }
          - configMap: { name: kube-root-ca.crt }
    {{- with $backups.existingClaim }}
    - { name: backups, persistentVolumeClaim: { claimName: {{ quote . }} } }
    {{- end }}
    {{- range .Values.volumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
