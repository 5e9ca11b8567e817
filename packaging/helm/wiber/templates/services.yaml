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
    - { name: http, port: 8222, targetPort: http, appProtocol: {{ if include "wiber.hasHTTPS" . }}https{{ else }}http{{ end }} }
    {{- end }}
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
