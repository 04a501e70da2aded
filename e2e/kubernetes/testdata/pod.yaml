apiVersion: v1
kind: Pod
metadata:
  name: CLAIM
spec:
  nodeSelector: {kubernetes.io/hostname: NODE}
  tolerations:
    - {key: node.kubernetes.io/not-ready, operator: Exists}
  containers:
    - {name: main, image: localhost/none, volumeMounts: [{name: data, mountPath: /data}]}
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: CLAIM}}
