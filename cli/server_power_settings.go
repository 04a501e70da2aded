package cli

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
)

// powerFlags are the flags of `server set` that stand for a property.
var powerFlags = []struct {
	name, key, usage, takes string
	duration                bool
}{
	{"start-order", cluster.KeyStartOrder, "lower `number`s start first and shut down last (administrators only)", "0 to 999", false},
	{"start-delay", cluster.KeyStartDelay, "`duration` from its start until that of higher orders (administrators only)", "whole seconds from 0s to 1h", true},
	{"shutdown-timeout", cluster.KeyShutdownTimeout, "`duration` that the guest may take to shut down", "whole seconds from 0s to 1h", true},
	{"on-shutdown-timeout", cluster.KeyOnShutdownTimeout, "`action` if the guest does not shut down in time", "power-off, fail", false},
}

func addPowerFlags(cmd *cobra.Command) {
	for _, f := range powerFlags {
		cmd.Flags().String(f.name, "", f.usage+": "+f.takes+", or default")
	}
	choices(cmd, "on-shutdown-timeout", "power-off", "fail", "default")
}

// readPowerFlags adds the properties that the flags stand for.
func (q *serverChange) readPowerFlags(cmd *cobra.Command) error {
	for _, f := range powerFlags {
		if !cmd.Flags().Changed(f.name) {
			continue
		}
		given := cmd.Flag(f.name).Value.String()
		value := given
		if d, err := time.ParseDuration(given); f.duration && err == nil && d%time.Second == 0 {
			value = strconv.FormatInt(int64(d/time.Second), 10)
		}
		if given == "default" {
			value = ""
		} else if given == "" || cluster.CheckPowerSetting(f.key, value) != nil {
			return usagef("--%s takes %s, or default, but not %q", f.name, f.takes, given)
		}
		q.properties.set = append(q.properties.set, f.key+"="+value)
	}
	return nil
}
