package networks

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

func (p *privateTest) openstack(command string) {
	p.T.Helper()
	p.StockClient(p.Nodes[0], strings.Fields(command)...)
}

// qos limits a running guest's network with the commands of the manual. A busy machine can only make
// the transfer slower.
func (p *privateTest) qos() {
	p.openstack("network qos policy create --share slow")
	p.openstack("network qos rule create --type bandwidth-limit --max-kbps 800 --egress slow")
	p.openstack("network qos rule create --type dscp-marking --dscp-mark 26 slow")
	p.openstack("network set --qos-policy slow blue")
	defer p.openstack("network set --no-qos-policy blue")
	p.Eventually("500 kB take at least 4 s", changeLimit, func() error {
		began := time.Now()
		p.blue1.says(fmt.Sprintf("(head -c 500000 /dev/zero; sleep 1) | nc 10.0.0.12 %d | head -c 500000 | wc -c", echoPort), "500000")
		if took := time.Since(began); took < 4*time.Second {
			return fmt.Errorf("they took %s", took)
		}
		return nil
	})
}

// dropLog sends a DNS query to a guest whose group admits no UDP, and finds it in its host's log.
func (p *privateTest) dropLog() {
	p.openstack("network log create --resource-type security_group --event DROP --target " + p.blue2.port.ID + " blue2")
	want := fmt.Sprintf("server=%s server_name=blue2 port=%s direction=ingress protocol=udp source=10.0.0.11 destination=10.0.0.12", p.blue2.ID, p.blue2.port.ID)
	p.Eventually("the drop is logged", changeLimit, func() error {
		p.blue1.Command("timeout 1 nslookup example.org 10.0.0.12; true")
		if log, _ := p.Nodes[1].Daemon.Log(); !strings.Contains(log, want) {
			return errors.New("the log lacks " + want)
		}
		return nil
	})
}
