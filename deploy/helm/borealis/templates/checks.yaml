{{- /* What the schema cannot refuse. `lookup` finds nothing in `helm template`. */}}
{{- $name := .Release.Name }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,49}$" $name) }}
{{- fail "the name of the release must begin with a letter, and have at most 50 letters, digits and hyphens" }}
{{- end }}
{{- if and .Values.backups.bucket .Values.backups.existingClaim }}
{{- fail "set only one of backups.bucket and backups.existingClaim" }}
{{- end }}
{{- $names := list }}
{{- range .Values.clusters }}
{{- if has .name $names }}{{ fail (printf "the cluster %s is listed twice" .name) }}{{ end }}
{{- $names = append $names .name }}
{{- end }}

{{- $record := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-region" $name) }}
{{- $region := dig "data" "name" .Values.region $record }}
{{- if ne $region .Values.region }}
{{- fail (printf "the region is called %s, which cannot be changed: set region to that" $region) }}
{{- end }}

{{- if not .Values.rescue }}
{{- $pods := dig "data" "pods" "" $record }}
{{- if and (eq (int .Values.hosts) 1) $pods (ne $pods (printf "%s-0" $name)) }}
{{- fail (printf "the region runs on %s: remove all hosts but that of %s-0 before you set hosts to 1" $pods $name) }}
{{- end }}

{{- /* A StatefulSet restarts its pods from the last to the first, whether or not the earlier ones are ready. */}}
{{- $running := dig "metadata" "annotations" "borealis.internal/pod" "" (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- if and $running (ne $running (include "borealis.pod" . | sha256sum)) (not .Values.rolloutWhileDegraded) }}
{{- $unready := "" }}
{{- range until (int .Values.hosts) }}
{{- $pod := printf "%s-%d" $name . }}
{{- $isReady := false }}
{{- range dig "status" "conditions" (list) (lookup "v1" "Pod" $.Release.Namespace $pod) }}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $isReady = true }}{{ end }}
{{- end }}
{{- if and $isReady $unready }}
{{- fail (printf "%s is not ready, so restarting %s would stop writes: wait, or set rolloutWhileDegraded" $unready $pod) }}
{{- end }}
{{- if not $isReady }}{{ $unready = $pod }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
