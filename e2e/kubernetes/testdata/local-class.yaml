apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local
provisioner: cinder.csi.openstack.org
allowVolumeExpansion: true
volumeBindingMode: WaitForFirstConsumer
