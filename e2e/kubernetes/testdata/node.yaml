# What a kubelet with --cloud-provider=external and the CSI driver's node service register.
apiVersion: v1
kind: Node
metadata:
  name: NAME
  labels:
    kubernetes.io/hostname: NAME
    topology.cinder.csi.openstack.org/zone: nova
  annotations:
    volumes.kubernetes.io/controller-managed-attach-detach: "true"
spec:
  taints:
    - {key: node.cloudprovider.kubernetes.io/uninitialized, value: "true", effect: NoSchedule}
status:
  capacity: {pods: "110"}
---
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata:
  name: NAME
spec:
  drivers:
    - name: cinder.csi.openstack.org
      nodeID: SERVER
      topologyKeys: [topology.cinder.csi.openstack.org/zone]
