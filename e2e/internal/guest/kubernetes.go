package guest

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
)

const kubernetesRootMiB = 2048

//go:embed kubernetes-setup.sh
var kubernetesSetup string

// BuildKubernetes is BuildDebian for a node of Kubernetes. It has containerd, and a container image of
// busybox. programs are the paths of kubelet, kube-proxy, cinder-csi-plugin and csi-node-driver-registrar,
// and must name their versions. The user data calls join-kubernetes, which kubernetes-setup.sh describes.
func BuildKubernetes(ctx context.Context, cacheDir string, programs []string, progress func(string)) (string, error) {
	setup := guestSetup + kubernetesSetup
	for _, p := range programs {
		setup += fmt.Sprintf("install %q \"$1/usr/local/bin\"\n", p)
	}
	packages := slices.Concat(debianPackages, []string{"containerd", "containernetworking-plugins", "iptables", "busybox-static"})
	return system{kind: "kubernetes", release: Debian12, packages: packages, setup: setup, rootMiB: kubernetesRootMiB}.
		image(ctx, cacheDir, progress)
}
