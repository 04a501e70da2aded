package chaos

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/simnet"
)

const askEvery = 200 * time.Millisecond

// addressChecker checks that at most one host answers for an external address.
type addressChecker struct {
	last           map[netip.Addr][]string // the hosts that answered the previous request
	holder         map[netip.Addr]string   // the last host that answered alone
	answers, moves int
}

// observe takes the hosts that answered one ARP request, and returns the violation, if any. A request
// can pass a handover and reach both holders in turn, so two hosts must answer two requests in a row.
func (c *addressChecker) observe(address netip.Addr, hosts []string) string {
	if c.last == nil {
		c.last, c.holder = map[netip.Addr][]string{}, map[netip.Addr]string{}
	}
	again := slices.DeleteFunc(slices.Clone(hosts), func(h string) bool { return !slices.Contains(c.last[address], h) })
	c.last[address] = hosts
	c.answers += len(hosts)
	if len(hosts) == 1 {
		if old := c.holder[address]; old != "" && old != hosts[0] {
			c.moves++
		}
		c.holder[address] = hosts[0]
	}
	if len(again) > 1 {
		return fmt.Sprintf("the hosts %v all answer for the external address %s", again, address)
	}
	return ""
}

// watchAddresses asks for every gateway address and floating IP until ctx ends.
func (t *testCluster) watchAddresses(ctx context.Context) {
	var addresses []netip.Addr
	for _, one := range t.tenancy.tenants {
		addresses = append(append(addresses, one.router.Gateway.Address()), one.floating...)
	}
	for pause(ctx, askEvery) {
		holders, err := simnet.Holders(ctx, t.Lab, addresses...)
		if err != nil {
			continue // a host lost its power meanwhile
		}
		for _, a := range addresses {
			if violation := t.tenancy.addresses.observe(a, namesOf(holders[a])); violation != "" {
				t.violation("%s", violation)
			}
		}
	}
}
