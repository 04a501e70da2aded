package hostsystem

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Outdated lists what still runs a program or a library that an update has replaced.
type Outdated struct {
	Servers       []string `json:"servers,omitempty"`        // by ID
	LoadBalancers []string `json:"load_balancers,omitempty"` // by ID
}

var (
	// replacedCode matches a line of /proc/PID/maps for executable code whose file is gone.
	replacedCode = lazyregexp.New(`(?m)^\S+ r-xp .* /(usr|lib)\S+ \(deleted\)$`)

	// These find the ID in the command line of a QEMU and of a load balancer's HAProxy.
	serverID   = lazyregexp.New(`\x00-uuid\x00([[:xdigit:]-]{36})\x00`)
	balancerID = lazyregexp.New(`\x00-C\x00[^\x00]*([[:xdigit:]-]{36})\x00`)
)

// outdated reads the memory maps of guests and proxies. Debian's packages of libraries restart
// neither, and do not ask for a reboot.
func (h *Host) outdated() Outdated {
	var o Outdated
	names, _ := filepath.Glob(h.Root + "/proc/[0-9]*/comm")
	for _, path := range names {
		name, _ := os.ReadFile(path)
		list, id := &o.Servers, serverID
		if strings.HasPrefix(string(name), "haproxy") {
			list, id = &o.LoadBalancers, balancerID
		} else if !strings.HasPrefix(string(name), "qemu-system") && string(name) != "kvm\n" {
			continue
		}
		process := strings.TrimPrefix(filepath.Dir(path), h.Root)
		if !h.Unmanaged && replacedCode.MatchString(h.read(process+"/maps")) {
			if found := h.find(process+"/cmdline", id); found != "" && !slices.Contains(*list, found) {
				*list = append(*list, found)
			}
		}
	}
	slices.Sort(o.Servers)
	slices.Sort(o.LoadBalancers)
	return o
}
