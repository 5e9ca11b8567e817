{{/* The settings in a claim template that Kubernetes does not let an upgrade change. Takes `persistence`. */}}
{{- define "wiber.volumeSettings" -}}
size {{ .size }}, storage class {{ .storageClassName | default "(default)" }}
{{- with .annotations }}, annotations {{ toJson . }}{{ end -}}
{{- end -}}

{{/* The instructions for a refused change of `persistence`. Takes the root. */}}
{{- define "wiber.volumeAdvice" -}}
{{- $name := include "wiber.name" . -}}
{{- $kubectl := printf "kubectl -n %s" .Release.Namespace -}}
Kubernetes cannot change these settings of a StatefulSet, so nothing was changed. Restore the old values.
Or, to grow the volumes, run this command for each pod, and wait until each claim has the new capacity:
  {{ $kubectl }} patch pvc data-{{ $name }}-0 -p '{"spec":{"resources":{"requests":{"storage":"{{ .Values.persistence.size }}"}}}}'
Then run this command, which leaves the pods running, and repeat the upgrade:
  {{ $kubectl }} delete statefulset/{{ $name }} configmap/{{ $name }}-volumes --cascade=orphan --ignore-not-found
A smaller size, another storage class or other annotations need only the last step, and apply only to new volumes.
{{- end -}}

{{/* The number of bytes in a quantity. The API server rewrites quantities, such as 1024Mi to 1Gi. */}}
{{- define "wiber.bytes" -}}
{{- $number := regexFind `^[0-9.]+` . -}}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18
  "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 "Ei" 1152921504606846976 -}}
{{- mulf $number (get $units (trimPrefix $number .)) | ceil | printf "%.0f" -}}
{{- end -}}

{{/*
Refuses a change of `persistence`, which Kubernetes would refuse only after the other resources have changed.
`lookup` finds nothing in `helm template`, and a rollback renders nothing, so the upgrade hook also checks.
*/}}
{{- define "wiber.validateVolumes" -}}
{{- $new := .Values.persistence -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "wiber.name" .) -}}
{{- range dig "spec" "volumeClaimTemplates" list $set -}}
  {{- $old := dict "size" .spec.resources.requests.storage "storageClassName" .spec.storageClassName "annotations" .metadata.annotations -}}
  {{- $isSameSize := eq (include "wiber.bytes" $old.size) (include "wiber.bytes" $new.size) -}}
  {{- $others := include "wiber.volumeSettings" (set (deepCopy $new) "size" $old.size) -}}
  {{- if not (and $isSameSize (eq $others (include "wiber.volumeSettings" $old))) -}}
    {{- fail (printf "The value `persistence` has changed from [%s] to [%s].\n%s" (include "wiber.volumeSettings" $old) (include "wiber.volumeSettings" $new) (include "wiber.volumeAdvice" $)) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
