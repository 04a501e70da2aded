package lab

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// ReceivedBytes returns what the host has received on the management network since it was powered on.
func (h *Host) ReceivedBytes() (int64, error) { return h.ReceivedOn(ManagementLink) }

// ReceivedOn is ReceivedBytes for any link.
func (h *Host) ReceivedOn(k Link) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", h.PID()))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), " "+string(k)+":")
	first, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	return strconv.ParseInt(first, 10, 64)
}

// ReceivedBytes returns the sum of Host.ReceivedBytes over the hosts that are on.
func (l *Lab) ReceivedBytes() (sum int64, err error) {
	for _, h := range l.Hosts() {
		if !h.IsOn() {
			continue
		}
		n, err := h.ReceivedBytes()
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}
