{{/* The pod of a `stakehold backup` command. Takes (list $ "run") or (list $ "prune"). */}}
{{- define "stakehold.backupPod" -}}
{{- $ := first . }}
{{- $command := last . }}
{{- $backup := $.Values.backup }}
{{- $bundle := $backup.s3.caConfigMap | default $.Values.caConfigMap }}
{{- $keys := $backup.encryptionSecret | default $.Values.encryption.secret }}
{{- include "stakehold.pod" $ }}
{{- with $backup.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
containers:
  - name: {{ $command }}
    {{- include "stakehold.container" $ | nindent 4 }}
    resources: {{- toYaml $backup.resources | nindent 6 }}
    args:
      - backup
      - {{ $command }}
      - {{ $backup.s3.url | default "/backup/store" | quote }}
      {{- if $backup.s3.cloudIdentity }}
      - --cloud-identity
      {{- end }}
      {{- if $backup.s3.allowPlain }}
      - --allow-plain
      {{- end }}
      {{- if eq $command "prune" }}
      - --keep={{ $backup.prune.keep }}
      {{- else if $backup.s3.unencrypted }}
      - --unencrypted
      {{- end }}
    {{- with $backup.s3.keysSecret }}
    envFrom:
      - secretRef: {name: {{ quote . }}}
    {{- end }}
    env:
      {{- include "stakehold.keysEnv" $keys | nindent 6 }}
      {{- if eq $command "run" }}
      - {name: STAKEHOLD_URL, value: {{ include "stakehold.founderUrls" $ | quote }}}
      {{- include "stakehold.operatorEnv" $ | nindent 6 }}
      {{- end }}
      {{- with $backup.s3.region }}
      - {name: AWS_REGION, value: {{ quote . }}}
      {{- end }}
      {{- with $backup.s3.endpoint }}
      - {name: AWS_ENDPOINT_URL, value: {{ quote . }}}
      {{- end }}
      {{- if $bundle }}
      - {name: SSL_CERT_FILE, value: /etc/stakehold/bundle/ca-certificates.crt}
      {{- end }}
    volumeMounts:
      {{- include "stakehold.keysMount" $keys | nindent 6 }}
      {{- if $backup.claim }}
      - {name: backup, mountPath: /backup}
      {{- end }}
      {{- if $bundle }}
      - {name: bundle, mountPath: /etc/stakehold/bundle, readOnly: true}
      {{- end }}
volumes:
  {{- include "stakehold.keysVolume" $keys | nindent 2 }}
  {{- with $backup.claim }}
  - name: backup
    persistentVolumeClaim: {claimName: {{ quote . }}}
  {{- end }}
  {{- with $bundle }}
  - name: bundle
    configMap: {name: {{ quote . }}}
  {{- end }}
{{- end }}
