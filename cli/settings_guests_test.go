package cli

import (
	"reflect"
	"testing"

	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/node"
)

func TestGuestNetworkSettings_ReachTheConfiguration(t *testing.T) {
	for flag, want := range map[string]*node.Networks{
		"--dns-host-resolver":        {PortConnections: node.DefaultPortConnections, HostResolver: new(true)},
		"--dns-host-resolver=false":  {PortConnections: node.DefaultPortConnections, HostResolver: new(false)},
		"--port-connections=0":       {PortConnections: -1},
		"--port-connections=1000":    {PortConnections: 1000},
		"--port-connections=-1":      nil,
		"--port-connections=9999999": nil,
	} {
		var settings guestNetworkSettings
		var got node.Networks
		flags := pflag.NewFlagSet("node", pflag.ContinueOnError)
		settings.addFlags(flags)
		if err := flags.Parse([]string{flag}); err != nil {
			t.Fatal(err)
		}
		err := settings.apply(&got)
		if (err != nil) != (want == nil) || want != nil && (got.PortConnections != want.PortConnections || !reflect.DeepEqual(got.HostResolver, want.HostResolver)) {
			t.Errorf("%s gives %+v, %v", flag, got, err)
		}
	}
}
