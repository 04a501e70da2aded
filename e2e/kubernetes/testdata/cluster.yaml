apiVersion: cluster.x-k8s.io/v1beta2
kind: Cluster
metadata:
  name: shop
spec:
  infrastructureRef: {apiGroup: infrastructure.cluster.x-k8s.io, kind: OpenStackCluster, name: shop}
---
apiVersion: infrastructure.cluster.x-k8s.io/v1beta1
kind: OpenStackCluster
metadata:
  name: shop
spec:
  identityRef: {name: cloud-config, cloudName: kilonova}
  tags: [shop]
  externalNetwork: {id: EXTERNAL}
  apiServerLoadBalancer: {enabled: true}
  managedSubnets:
    - {cidr: 10.6.0.0/24, dnsNameservers: [198.51.100.1]}
  managedSecurityGroups:
    allNodesSecurityGroupRules:
      - {name: BGP, direction: ingress, etherType: IPv4, protocol: tcp, portRangeMin: 179, portRangeMax: 179, remoteManagedGroups: [controlplane, worker]}
      - {name: IP-in-IP, direction: ingress, etherType: IPv4, protocol: "4", remoteManagedGroups: [controlplane, worker]}
  bastion:
    enabled: true
    spec:
      flavor: simnet
      image: {filter: {name: simnet}}
---
apiVersion: v1
kind: Secret
metadata:
  name: bootstrap
stringData:
  value: "#cloud-config\n"
