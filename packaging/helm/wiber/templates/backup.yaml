{{- if .Values.backup.enabled -}}
{{- $backup := .Values.backup -}}
{{- $context := dict "root" . "isJob" true -}}
{{- $secrets := omit (include "wiber.secrets" $context | fromYaml) "users" -}}
{{- $files := include "wiber.jobFiles" . | fromYaml -}}
{{- $labels := include "wiber.selector" . | fromYaml | merge (dict "app.kubernetes.io/component" "backup") -}}
apiVersion: batch/v1
kind: CronJob
{{ include "wiber.metadata" (dict "root" . "name" (include "wiber.backupName" .)) }}
spec:
  schedule: {{ quote $backup.schedule }}
  timeZone: {{ quote $backup.timeZone }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A Job that never ends would prevent all later backups.
      activeDeadlineSeconds: {{ int $backup.timeoutSeconds }}
      template:
        metadata:
          labels: {{- merge $labels .Values.podLabels .Values.commonLabels | toYaml | nindent 12 }}
        spec:
          {{- include "wiber.podSettings" $context | nindent 10 }}
          serviceAccountName: {{ include "wiber.serviceAccount" . }}
          restartPolicy: Never
          containers:
            - name: backup
              image: {{ include "wiber.image" . | quote }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              command:
                - sh
                - -c
                - | {{- .Files.Get "files/backup.sh" | trim | nindent 18 }}
                - backup
              args: {{ toJson $backup.extraArgs }}
              env:
                - { name: WIBER_SERVER, value: {{ include "wiber.servers" . | quote }} }
                - { name: DESTINATION, value: {{ $backup.s3URL | default (print "/backups/" (include "wiber.name" .)) | quote }} }
                - { name: KEEP, value: {{ int $backup.keep | quote }} }
                {{- include "wiber.clientEnv" $context | trim | nindent 16 }}
                {{- with $backup.extraEnv }}{{ toYaml . | nindent 16 }}{{ end }}
              terminationMessagePolicy: FallbackToLogsOnError
              resources: {{- toYaml $backup.resources | nindent 16 }}
              securityContext: {{- toYaml .Values.securityContext | nindent 16 }}
              volumeMounts:
                {{- if $backup.existingClaim }}
                - { name: backups, mountPath: /backups }
                {{- end }}
                {{- range $name, $_ := $secrets }}
                - { name: {{ $name }}, mountPath: /etc/wiber/{{ $name }}, readOnly: true }
                {{- end }}
                {{- range .Values.extraVolumeMounts }}{{ if hasKey $files .name }}
                - {{ toJson . }}
                {{- end }}{{ end }}
          volumes:
            {{- with $backup.existingClaim }}
            - name: backups
              persistentVolumeClaim: { claimName: {{ quote . }} }
            {{- end }}
            {{- range $name, $source := $secrets }}
            - {{ set $source "name" $name | toJson }}
            {{- end }}
            {{- range $files }}
            - {{ toJson . }}
            {{- end }}
{{- end }}
