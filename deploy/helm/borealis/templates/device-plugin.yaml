{{- if not .Values.fuse.resource }}
apiVersion: apps/v1
kind: DaemonSet
metadata: {{- include "borealis.metadata" (list . "-fuse") | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "borealis.labels" (list . "fuse") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "borealis.labels" (list . "fuse") | nindent 8 }}
    spec:
      {{- include "borealis.scheduling" . | nindent 6 }}
      containers:
        - name: plugin
          {{- include "borealis.image" . | nindent 10 }}
          command: [catatonit, --, borealis, kubernetes, device-plugin, {{ include "borealis.fuseResource" . | quote }}, /plugins]
          securityContext:
            capabilities: { drop: [ALL] }
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            seccompProfile: { type: RuntimeDefault }
          resources:
            requests: { cpu: 10m, memory: 64Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            - { name: plugins, mountPath: /plugins }
      volumes:
        - name: plugins
          hostPath: { path: {{ printf "%s/device-plugins" .Values.fuse.kubeletDirectory | quote }}, type: Directory }
{{- end }}
