{{- /* Runs floe recover on the volume of a stopped pod. docs/operate/kubernetes.md has the steps. */}}
{{- with .Values.recover }}
{{- $name := include "floe.name" $ }}
{{- if $.Release.IsUpgrade }}
{{- fail "recover is for helm template only, because the release would keep the value: see docs/operate/kubernetes.md" }}
{{- end }}
{{- if not (regexMatch (printf "^%s-[0-9]+$" $name) .) }}
{{- fail (printf "recover must name a pod of this release, such as %s-0" $name) }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "floe.metadata" (list $ (print $name "-recover")) | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "floe.jobPodMetadata" $ | nindent 6 }}
    spec:
      {{- include "floe.podSettings" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: floe
          {{- include "floe.containerSettings" $ | nindent 10 }}
          args: [recover, "--members={{ . }}={{ . }}.{{ include "floe.domain" $ }}:7400", --yes]
          resources: {{ toJson $.Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ . }}}
{{- end }}
