{{/* The name of the StatefulSet. The limit leaves space for the suffixes that Kubernetes adds. */}}
{{- define "wiber.name" -}}
{{- $default := ternary .Release.Name (printf "%s-wiber" .Release.Name) (contains "wiber" .Release.Name) -}}
{{- .Values.fullnameOverride | default $default | replace "." "-" | trunc 46 | trimSuffix "-" -}}
{{- end -}}

{{/* The domain of the pods' stable names. */}}
{{- define "wiber.domain" -}}
{{ include "wiber.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The names of the pods, separated by spaces. */}}
{{- define "wiber.pods" -}}
{{- range until (int .Values.replicas) }}{{ if . }} {{ end }}{{ include "wiber.name" $ }}-{{ . }}{{ end -}}
{{- end -}}

{{/* The names of the Services for clients and for HTTP, separated by spaces. */}}
{{- define "wiber.serviceHosts" -}}
{{- $hosts := list -}}
{{- range $name := list (include "wiber.name" .) (print (include "wiber.name" .) "-http") -}}
  {{- $full := printf "%s.%s.svc" $name $.Release.Namespace -}}
  {{- $hosts = concat $hosts (list $name (trimSuffix ".svc" $full) $full (print $full "." $.Values.clusterDomain)) -}}
{{- end -}}
{{- join " " $hosts -}}
{{- end -}}

{{/* The URLs of the pods' client ports, separated by commas. */}}
{{- define "wiber.servers" -}}
{{- range $index, $pod := include "wiber.pods" . | splitList " " -}}
  {{- if $index }},{{ end }}{{ include "wiber.scheme" $ }}://{{ $pod }}.{{ include "wiber.domain" $ }}:4222
{{- end -}}
{{- end -}}

{{/* The name of the CronJob, for which Kubernetes allows 52 characters. */}}
{{- define "wiber.backupName" -}}
{{ include "wiber.name" . | trunc 45 | trimSuffix "-" }}-backup
{{- end -}}

{{- define "wiber.selector" -}}
app.kubernetes.io/name: wiber
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: node
{{- end -}}

{{/* The metadata of a resource. Takes `root`, and optionally `name`, `suffix`, `labels` and `annotations`. */}}
{{- define "wiber.metadata" -}}
{{- $root := .root -}}
{{- $own := dict
  "app.kubernetes.io/name" "wiber"
  "app.kubernetes.io/instance" $root.Release.Name
  "app.kubernetes.io/version" $root.Chart.AppVersion
  "app.kubernetes.io/managed-by" $root.Release.Service
  "helm.sh/chart" (printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_") -}}
metadata:
  name: {{ .name | default (include "wiber.name" $root) }}{{ .suffix }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels: {{- merge $own (.labels | default dict) $root.Values.commonLabels | toYaml | nindent 4 }}
  {{- with .annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end -}}

{{- define "wiber.image" -}}
{{- $image := .Values.image -}}
{{- required "Set image.repository to the repository to which you have pushed Wiber's image." $image.repository -}}
{{- if $image.digest }}@{{ $image.digest }}{{ else }}:{{ $image.tag | default .Chart.AppVersion }}{{ end -}}
{{- end -}}

{{- define "wiber.serviceAccount" -}}
{{- $account := .Values.serviceAccount -}}
{{- $account.name | default (ternary (include "wiber.name" .) "default" $account.create) -}}
{{- end -}}

{{/* Each of these three is "true" or empty. */}}
{{- define "wiber.hasTLS" -}}
{{- if or .Values.tls.existingSecret .Values.tls.certManager.enabled }}true{{ end -}}
{{- end -}}
{{- define "wiber.hasClientTLS" -}}
{{- if .Values.tls.clients.enabled }}{{ include "wiber.hasTLS" . }}{{ end -}}
{{- end -}}
{{- define "wiber.hasHTTPS" -}}
{{- if .Values.tls.http.enabled }}{{ include "wiber.hasTLS" . }}{{ end -}}
{{- end -}}

{{- define "wiber.scheme" -}}
{{- if include "wiber.hasClientTLS" . }}tls{{ else }}nats{{ end -}}
{{- end -}}

{{/* The ports for clients, as a mapping from name to number. Kubernetes allows no capitals in the names. */}}
{{- define "wiber.clientPorts" -}}
client: 4222
{{- range $name, $port := .Values.ports }}{{ if $port }}
{{ kebabcase $name }}: {{ $port }}
{{- end }}{{ end }}
{{- end -}}
