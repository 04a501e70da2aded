package node

import (
	"fmt"
	"net"
	"path/filepath"
	"unicode/utf8"

	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt"
)

// checkBeforeEnrolment refuses a host on which the daemon could not start or guests could run twice,
// before Init, Restore or Join creates anything. It accepts a node that is enrolled already, whose
// start reports the same problems and loses nothing.
func checkBeforeEnrolment(cfg *Config) error {
	if !cfg.enrolled() && !cfg.Witness && !cfg.Hypervisor.Simulated() {
		if err := libvirt.CheckGuestsAtBoot(); err != nil {
			return err
		}
	}
	return checkCanStart(cfg)
}

// checkCanStart refuses the settings of a new node with which its daemon could not start.
func checkCanStart(cfg *Config) error {
	if cfg.enrolled() {
		return nil
	}
	if err := checkBind(cfg); err != nil {
		return err
	}
	if err := checkPortsFree(cfg); err != nil {
		return err
	}
	if err := checkFirstAPIAddress(cfg); err != nil {
		return err
	}
	if printable.Text(cfg.Zone, len(cfg.Zone)) != cfg.Zone || utf8.RuneCountInString(cfg.Zone) > maxDisplayed {
		return fmt.Errorf("--zone must be at most %d characters, without control characters", maxDisplayed)
	}
	if err := rest.CheckZoneName(cfg.Zone); err != nil {
		return fmt.Errorf("--zone: %w", err)
	}
	if shared := cfg.SharedDir; shared != "" && !filepath.IsAbs(shared) {
		return fmt.Errorf("--shared-dir %q must be an absolute path, such as /mnt/kilonova", shared)
	}
	if longest := filepath.Join(absolute(cfg.DataDir), socketFile); len(longest) > virt.MaxSocketPath {
		return fmt.Errorf("%s is too long for a socket path: choose a shorter --data-dir", longest)
	}
	return nil
}

// enrolled reports whether the data directory belongs to a cluster.
func (c *Config) enrolled() bool {
	id, _ := (&dataDir{path: absolute(c.DataDir)}).enrolment()
	return id.ClusterID != ""
}

// checkPortsFree opens and closes each port that the daemon listens on.
func checkPortsFree(cfg *Config) error {
	const advice = "cannot listen on %s port %d, which Kilonova needs for %s: %w; stop the program that uses it, or choose another --bind"
	for _, p := range []struct {
		port int
		use  string
	}{{APIPort, "the API"}, {PeerPort, "other nodes"}, {GossipPort, "gossip"}} {
		l, err := net.Listen("tcp", cfg.at(p.port))
		if err != nil {
			return fmt.Errorf(advice, "TCP", p.port, p.use, err)
		}
		l.Close()
	}
	c, err := net.ListenPacket("udp", cfg.at(GossipPort))
	if err != nil {
		return fmt.Errorf(advice, "UDP", GossipPort, "gossip", err)
	}
	return c.Close()
}
