package guest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// SSHUser is a user of the guest that BuildSSH builds. It is another name for root.
const SSHUser = "cirros"

// dhcpFiles give every small guest the command "dhcp NIC". Its client leaves its process ID where
// Tempest looks for it to renew a lease.
var dhcpFiles = []ramdiskFile{
	{"bin/dhcp", []byte(`#!/bin/sh
mkdir -p /var/run
ip link set "$1" up
exec udhcpc -i "$1" -p "/var/run/udhcpc.$1.pid" -s /etc/udhcpc.script -b -t 60 -T 1 -A 2 -O mtu -O staticroutes -O search >/dev/null 2>&1
`)},
	{"etc/udhcpc.script", []byte(`#!/bin/sh
case $1 in bound | renew) ;; *) exit 0 ;; esac
set >"/var/run/lease.$interface"
[ -z "$mtu" ] || ip link set "$interface" mtu "$mtu"
[ "$1" = renew ] || ip -4 addr flush dev "$interface"
ip addr add "$ip/$mask" dev "$interface"
# Classless routes replace the router option (RFC 3442). The first NIC keeps the default route.
set -- ${staticroutes:-${router:+0.0.0.0/0 ${router%% *}}}
while [ $# -ge 2 ]; do
	if [ "$2" = 0.0.0.0 ]; then ip route add "$1" dev "$interface"; else ip route add "$1" via "$2" dev "$interface"; fi
	shift 2
done
[ "$interface" = eth0 ] || exit 0
{
	[ -z "$search$domain" ] || echo "search ${search:-$domain}"
	for server in $dns; do echo "nameserver $server"; done
} >/etc/resolv.conf
`)},
}

// sshFiles are the users, and the commands that Tempest runs and busybox lacks.
var sshFiles = []ramdiskFile{
	{"etc/passwd", []byte("root:x:0:0::/root:/bin/sh\n" + SSHUser + ":x:0:0::/root:/bin/sh\n")},
	{"etc/group", []byte("root:x:0:\n")},
	{"bin/sudo", []byte("#!/bin/sh\nexec \"$@\"\n")},
	{"bin/curl", []byte(`#!/bin/sh
# It knows only: curl [-s] [-X POST] [-d DATA] URL
while [ $# -gt 1 ]; do
	case $1 in
	-s) ;;
	-X) shift ;;
	-d) data=$2 && shift ;;
	*) echo "curl: unknown option $1" >&2 && exit 2 ;;
	esac
	shift
done
exec wget -q -O - ${data+--post-data "$data"} "$1"
`)},
}

// sshPrograms are copied from this machine, with their libraries.
var sshPrograms = []string{"/usr/sbin/dropbear", "/bin/lsblk", "/sbin/blkid"}

// BuildSSH is BuildSmall for a guest that stands in for CirrOS. It uses DHCP on its first NIC if it
// has no config drive. Whenever it uses DHCP, it takes its identity, SSH keys and user data from the
// metadata service. It lets root and SSHUser log in with those keys.
func BuildSSH(ctx context.Context, cacheDir string, progress func(string)) (Small, error) {
	programs, err := withLibraries(ctx, sshPrograms...)
	if err != nil {
		return Small{}, fmt.Errorf("build SSH guest: %w", err)
	}
	return buildVariant(ctx, cacheDir, "ssh", slices.Concat(sshFiles, programs), progress)
}

// withLibraries reads programs of this machine, and then their libraries.
func withLibraries(ctx context.Context, programs ...string) (files []ramdiskFile, _ error) {
	paths := slices.Clone(programs)
	for _, program := range programs {
		out, err := exec.CommandContext(ctx, "ldd", program).Output()
		if err != nil {
			return nil, fmt.Errorf("list the libraries of %s: %w (make deps installs it)", program, err)
		}
		for _, word := range strings.Fields(string(out)) {
			if strings.HasPrefix(word, "/") && !slices.Contains(paths, word) {
				paths = append(paths, word)
			}
		}
	}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		files = append(files, ramdiskFile{path, content})
	}
	return files, nil
}
