{{- include "wiber.validate" . -}}
apiVersion: v1
kind: ConfigMap
{{ include "wiber.metadata" (dict "root" .) }}
data:
  wiber.yaml: | {{- include "wiber.config" . | trim | nindent 4 }}
  # A container reads these when it starts, so a change restarts no pod.
  pods: {{ include "wiber.pods" . | replace " " "\n" | quote }}
  paused: {{ join "\n" .Values.pausedPods | quote }}
  allow-new-cluster: {{ quote .Values.allowNewCluster }}
