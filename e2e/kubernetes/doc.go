// Package kubernetes runs Kubernetes and its OpenStack drivers, unchanged, against Kilonova: the cloud
// controller manager, the Cinder CSI driver with its sidecars, and Cluster API's provider. They get the
// files of docs/operations/kubernetes.md. The package has only tests.
//
// The control plane and the drivers run as plain processes on one more host of the lab, from which
// nothing else can be reached. Most tests have simulated guests with real networks, and register their
// nodes as a kubelet would. TestPod_OutlivesItsHost has two real guests with kubelets.
//
// Kubernetes comes from conda-forge. testdata/programs/go.mod pins etcd and the drivers,
// whose first build takes minutes. "make kubernetes" installs all that, and runs the tests with
// simulated guests. They need root and the program that KILONOVA_BIN names.
package kubernetes
