apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: NAME
spec:
  storageClassName: CLASS
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: SIZE}
  dataSource: SOURCE
