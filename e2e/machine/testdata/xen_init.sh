# Process 1 of an emulated Xen host. The kernel's command line sets $name and $address.
export PATH=/usr/sbin:/usr/bin:/usr/lib/xen-4.20/bin HOME=/root
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mount -t tmpfs run /run
mkdir -p /dev/pts /run/lock /run/xen /run/xenstored
mount -t devpts pts /dev/pts
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
ln -s fd/1 /dev/stdout
modprobe --all virtio_net virtio_console virtio_rng xenfs xen-evtchn xen-gntdev xen-gntalloc xen-netback
mount -t xenfs xenfs /proc/xen

hostname "$name"
printf '127.0.0.1 localhost\n192.0.2.11 host1\n192.0.2.12 host2\n' >/etc/hosts
ip link set lo up
ip address add "$address/24" dev eth0
ip link set eth0 up

xenstored --pid-file /run/xenstored.pid
xen-init-dom0
xenconsoled
libvirtd --daemon
# Each wakeup takes milliseconds here. The agent wakes ten times a second, and Go's runtime far more often.
qemu-ga --path /dev/vport*p1 --statedir /run &
echo 1000000000 >/proc/$!/timerslack_ns
while :; do sleep 1d; done
