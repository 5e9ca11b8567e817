{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
{{- $metadata := include "wiber.metadata" (dict "root" . "annotations" .Values.serviceAccount.annotations) | fromYaml }}
{{- $_ := set $metadata.metadata "name" (include "wiber.serviceAccount" .) }}
{{ toYaml $metadata }}
automountServiceAccountToken: false
{{- end }}
{{- if .Values.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "wiber.metadata" (dict "root" .) }}
spec:
  # Even with five nodes, a topic with three replicas tolerates the loss of only one.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "wiber.selector" . | nindent 6 }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
{{- $selector := include "wiber.selector" . | fromYaml }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "wiber.metadata" (dict "root" .) }}
spec:
  podSelector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The nodes, the upgrade hook and the backups.
    - from:
        - podSelector:
            matchLabels: {{- omit $selector "app.kubernetes.io/component" | toYaml | nindent 14 }}
      ports: [{ port: 4222 }, { port: 5222 }, { port: 8222 }]
    {{- with .Values.networkPolicy.clientsFrom }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        {{- range include "wiber.clientPorts" $ | fromYaml }}
        - port: {{ . }}
        {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.httpFrom | default .Values.networkPolicy.clientsFrom }}
    - from: {{- toYaml . | nindent 8 }}
      ports: [{ port: 8222 }]
    {{- end }}
    {{- if and .Values.podMonitor.enabled .Values.networkPolicy.prometheusFrom }}
    - from: {{- toYaml .Values.networkPolicy.prometheusFrom | nindent 8 }}
      ports: [{ port: 8222 }]
    {{- end }}
{{- end }}
