#!/bin/sh
# Turns the Debian 12 in the directory $1 into a node of Kubernetes.
set -eu

# One container image serves as the pods' sandbox and as their program, and spares the node a registry.
parts=$1/tmp/image
mkdir -p "$parts/root/bin"
cp "$1/bin/busybox" "$parts/root/bin"
chroot "$parts/root" /bin/busybox --install -s /bin
tar -C "$parts/root" -cf "$parts/layer.tar" bin
cat >"$parts/config.json" <<EOF
{"architecture": "amd64", "os": "linux", "config": {"Env": ["PATH=/bin"], "Cmd": ["sleep", "1000000"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <"$parts/layer.tar" | cut -d' ' -f1)"]}}
EOF
echo '[{"Config": "config.json", "RepoTags": ["localhost/busybox:1"], "Layers": ["layer.tar"]}]' >"$parts/manifest.json"
tar -C "$parts" -cf "$1/var/lib/busybox.tar" config.json manifest.json layer.tar
rm -r "$parts"

mkdir -p "$1/etc/kubernetes" "$1/etc/cni/net.d"
cat >"$1/etc/containerd/config.toml" <<'EOF'
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/busybox:1"
  cni.bin_dir = "/usr/lib/cni"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    options.SystemdCgroup = true
EOF
# Pods are reached only through their own node, so all nodes can use the same addresses for them.
cat >"$1/etc/cni/net.d/pods.conflist" <<'EOF'
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true,
 "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
EOF
cat >"$1/etc/kubernetes/kubelet.yaml" <<'EOF'
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: systemd
resolvConf: ""
authentication: {webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
EOF

root=$1
# $1: its name; the rest: its command.
service() {
	name=$1
	shift
	cat >"$root/etc/systemd/system/$name.service" <<EOF
[Unit]
After=containerd.service cloud-init.service
[Service]
ExecStart=/usr/local/bin/$*
Restart=always
RestartSec=5
StandardOutput=journal+console
[Install]
WantedBy=multi-user.target
EOF
}
socket=/var/lib/kubelet/plugins/cinder.csi.openstack.org/csi.sock
service kubelet kubelet --kubeconfig=/etc/kubernetes/kubeconfig --config=/etc/kubernetes/kubelet.yaml --cloud-provider=external
service kube-proxy kube-proxy --kubeconfig=/etc/kubernetes/kubeconfig --conntrack-max-per-core=0
service csi cinder-csi-plugin --endpoint=unix://$socket --cloud-config=/etc/kubernetes/cloud.conf --provide-controller-service=false
service csi-registrar csi-node-driver-registrar --csi-address=$socket --kubelet-registration-path=$socket --timeout=1m \
	--plugin-registration-path=/var/lib/kubelet/plugins_registry
mkdir -p "$1${socket%/*}" "$1/var/lib/kubelet/plugins_registry"

cat >"$1/usr/local/sbin/join-kubernetes" <<'EOF'
#!/bin/sh -e
# Starts the node. /etc/kubernetes must have the files kubeconfig and cloud.conf.
ctr --timeout 5m --connect-timeout 5m --namespace k8s.io images import /var/lib/busybox.tar
systemctl enable --now kubelet kube-proxy csi csi-registrar
sync
EOF
chmod +x "$1/usr/local/sbin/join-kubernetes"
