{{- $http := dict "name" "http" "port" 8222 "targetPort" "http" "appProtocol" (ternary "https" "http" (eq (include "wiber.hasHTTPS" .) "true")) -}}
apiVersion: v1
kind: Service
{{ include "wiber.metadata" (dict "root" . "annotations" .Values.service.annotations) }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "wiber.selector" . | nindent 4 }}
  ports:
    {{- range $name, $port := include "wiber.clientPorts" . | fromYaml }}
    - { name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }}, appProtocol: tcp }
    {{- end }}
    {{- if .Values.service.http }}
    - {{ toJson $http }}
    {{- end }}
---
apiVersion: v1
kind: Service
{{ include "wiber.metadata" (dict "root" . "suffix" "-http" "annotations" .Values.httpService.annotations) }}
spec:
  type: {{ .Values.httpService.type }}
  selector: {{- include "wiber.selector" . | nindent 4 }}
  ports:
    - {{ toJson $http }}
---
apiVersion: v1
kind: Service
{{ include "wiber.metadata" (dict "root" . "suffix" "-nodes") }}
spec:
  clusterIP: None
  # A node becomes ready only after it has reached the others, so their names must resolve earlier.
  publishNotReadyAddresses: true
  selector: {{- include "wiber.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 4222, appProtocol: tcp }
    - { name: peer, port: 5222, appProtocol: tcp }
    - { name: http, port: 8222, appProtocol: tcp }
