# A shell with the files of the stopped replica, for a reset or a restore. Apply it only for that: see README.md.
apiVersion: v1
kind: Pod
metadata:
  name: maintenance
  namespace: twothirds-member
spec:
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: shell
      image: docker.io/library/busybox:1.37
      command: [tail, -f, /dev/null]
      workingDir: /var/lib/twothirds
      env:
        - {name: PATH, value: "/bin:/tmp"} # the operator copies the programs to /tmp
      volumeMounts:
        - {name: data, mountPath: /var/lib/twothirds}
        - {name: config, mountPath: /etc/twothirds, readOnly: true}
        - {name: key, mountPath: /etc/twothirds-key, readOnly: true}
        - {name: tmp, mountPath: /tmp}
      resources:
        requests: {cpu: "1", memory: 3Gi}
        limits: {memory: 3Gi}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: data-twothirds-0}}
    - {name: config, configMap: {name: twothirds}}
    - {name: key, secret: {secretName: twothirds-key, defaultMode: 288}}
    - {name: tmp, emptyDir: {}}
