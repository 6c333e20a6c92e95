{{- /* An edge keeps its files on a volume, so that a restart spends no use of the join token. */}}
{{- $this := list . "edge" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-edge
  labels: {{- include "stakehold.labels" $this | nindent 4 }}
spec:
  {{- include "stakehold.nodeSet" $this | nindent 2 }}
  template:
    metadata: {{- include "stakehold.nodeMetadata" $this | nindent 6 }}
    spec:
      {{- include "stakehold.nodePod" $this | nindent 6 }}
      containers:
        - name: stakehold
          args:
            - serve
            - --config=/node/node.toml
            - --edge
            {{- include "stakehold.joinArgs" $this | nindent 12 }}
          {{- include "stakehold.nodeContainer" $this | nindent 10 }}
          volumeMounts:
            - {name: node, mountPath: /node}
            {{- include "stakehold.nodeMounts" $this | nindent 12 }}
      volumes:
        {{- include "stakehold.nodeVolumes" $this | nindent 8 }}
