apiVersion: cluster.x-k8s.io/v1beta2
kind: Machine
metadata:
  name: NAME
  labels: {LABEL: ""}
spec:
  clusterName: shop
  failureDomain: nova
  bootstrap: {dataSecretName: bootstrap}
  infrastructureRef: {apiGroup: infrastructure.cluster.x-k8s.io, kind: OpenStackMachine, name: NAME}
---
apiVersion: infrastructure.cluster.x-k8s.io/v1beta1
kind: OpenStackMachine
metadata:
  name: NAME
spec:
  flavor: simnet
  image: {filter: {name: simnet}}
  serverGroup: {filter: {name: spread}}
  ROOT-VOLUME
