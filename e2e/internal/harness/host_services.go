package harness

import (
	"fmt"
	"strings"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// What AskForGreeting prints if it reaches the host's service, and if it does not.
const (
	Greeting   = "greeting=welcome."
	NoGreeting = "greeting=."
)

// GreetingPort is the TCP port of ServeGreeting.
const GreetingPort = 7000

// AddBridgeAddress gives a host an address on its provider bridge, and returns it.
func (s *Cluster) AddBridgeAddress(n *cloud.Node) string {
	s.T.Helper()
	cidr, _ := s.Lab.GuestNetwork()
	address := strings.TrimSuffix(cidr, "0/24") + "5"
	_, err := n.Host.Run(s.Ctx, "ip", "address", "add", address+"/24", "dev", n.Host.Bridge())
	s.Must(err)
	return address
}

// ServeGreeting starts a service on all addresses of a host. It greets a client, and then echoes.
func (s *Cluster) ServeGreeting(n *cloud.Node) {
	s.T.Helper()
	_, err := n.Host.Start("greeting", nil, "busybox", "nc", "-ll", "-p", fmt.Sprint(GreetingPort), "-e", "sh", "-c", "echo welcome; cat")
	s.Must(err)
}

// AskForGreeting returns the command with which a guest calls the service of ServeGreeting.
func AskForGreeting(address string) string {
	return fmt.Sprintf(`echo "greeting=$(sleep 1 | timeout 4 nc %s %d 2>/dev/null)."`, address, GreetingPort)
}
