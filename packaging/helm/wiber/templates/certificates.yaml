{{- if .Values.tls.certManager.enabled }}
{{- $name := include "wiber.name" . }}
{{- $settings := .Values.tls.certManager }}
{{- if not $settings.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "wiber.metadata" (dict "root" . "suffix" "-self-signed") }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "wiber.metadata" (dict "root" . "suffix" "-ca") }}
spec:
  isCA: true
  commonName: {{ $name }} authority
  secretName: {{ $name }}-ca
  duration: 87600h
  # With the same key, a renewed authority still verifies the existing certificates.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { kind: Issuer, name: {{ $name }}-self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "wiber.metadata" (dict "root" . "suffix" "-ca") }}
spec:
  ca: { secretName: {{ $name }}-ca }
{{- end }}
{{- $cluster := (include "wiber.settings" . | fromYaml).cluster | toString | urlquery | replace "+" "%20" }}
{{- range $index, $pod := include "wiber.pods" . | splitList " " }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "wiber.metadata" (dict "root" $ "suffix" (printf "-%d" $index)) }}
spec:
  commonName: {{ $pod }}
  secretName: {{ $pod }}-tls
  duration: {{ $settings.duration }}
  renewBefore: {{ $settings.renewBefore }}
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  usages: [digital signature, server auth, client auth]
  uris: ["wiber://cluster/{{ $cluster }}/node/{{ $pod }}"]
  dnsNames:
    - {{ $pod }}.{{ include "wiber.domain" $ }}
    # For `kubectl port-forward`.
    - localhost
    {{- concat (include "wiber.serviceHosts" $ | splitList " ") $settings.extraDNSNames | toYaml | nindent 4 }}
  issuerRef: {{- $settings.issuerRef | default (dict "kind" "Issuer" "name" (print $name "-ca")) | toYaml | nindent 4 }}
{{- end }}
{{- end }}
