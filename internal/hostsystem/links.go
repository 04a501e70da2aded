package hostsystem

import (
	"cmp"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Link is a NIC, bond, bridge or VLAN of a host.
type Link struct {
	Name      string   `json:"name"`
	Kind      string   `json:"kind"`
	Up        bool     `json:"up"`
	SpeedMbit int      `json:"speed_mbit"`
	MTU       int      `json:"mtu"`
	MAC       string   `json:"mac"`
	Master    string   `json:"master"`
	Addresses []string `json:"addresses"`
}

var deviceType = lazyregexp.New(`(?m)^DEVTYPE=(.*)`)

// SpeedMbit returns the speed of the link that has an address, or 0 if it is not known.
func SpeedMbit(address netip.Addr) int {
	for _, l := range links() {
		for _, text := range l.Addresses {
			if p, err := netip.ParsePrefix(text); err == nil && p.Addr() == address {
				return l.SpeedMbit
			}
		}
	}
	return 0
}

// links leaves out Kilonova's own links and those of guests.
func links() []Link {
	all, system := []Link{}, &Host{}
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		dir := "/sys/class/net/" + i.Name
		if _, err := os.Stat(dir + "/tun_flags"); err == nil || strings.HasPrefix(i.Name, "kn") || i.Flags&net.FlagLoopback != 0 {
			continue
		}
		l := Link{
			Name: i.Name, Kind: cmp.Or(system.find(dir+"/uevent", deviceType), "nic"), Up: i.Flags&net.FlagRunning != 0,
			MTU: i.MTU, MAC: i.HardwareAddr.String(), Addresses: []string{},
		}
		if speed, _ := strconv.Atoi(system.read(dir + "/speed")); speed > 0 {
			l.SpeedMbit = speed
		}
		if master, err := os.Readlink(dir + "/master"); err == nil {
			l.Master = filepath.Base(master)
		}
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			if ip, ok := a.(*net.IPNet); ok && !ip.IP.IsLinkLocalUnicast() {
				l.Addresses = append(l.Addresses, ip.String())
			}
		}
		all = append(all, l)
	}
	return all
}
