package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/usertext"
)

const limitUsage = "disk or network limit NAME=NUMBER, e.g. disk_write_iops_sec=500, which applies at once; " +
	"off lifts it; may be given more than once (administrators only)"

// readLimits reads the values of --limit.
func readLimits(args []string) (clusterapi.ServerLimits, error) {
	given, err := pairs("limit", args)
	limits := clusterapi.ServerLimits{}
	for key, text := range given {
		name := strings.TrimPrefix(key, clusterapi.LimitScope)
		n, invalid := usertext.Int(text)
		if bytes, err := usertext.Bytes(text); err == nil && strings.Contains(name, "_bytes_") {
			n, invalid = int64(bytes), nil
		}
		if !usertext.MeansOff(text) && (invalid != nil || n < 0) {
			return nil, usagef("--limit %s takes a whole number or off, but not %q", name, text)
		}
		limits[name] = n
	}
	return limits, err
}

func (c *cloud) changeLimits(ctx context.Context, s servers.Server, limits clusterapi.ServerLimits) error {
	l, err := c.cluster()
	if err == nil {
		_, err = callWith(ctx, l, clusterapi.ChangeServerLimits.At(s.ID), limits)
	}
	return doing("server "+s.Name+": change the limits", err)
}

var limitsColumn = column[serverRow]{"Limits", "limits", func(s serverRow) any {
	limits := map[string]string{}
	specs, _ := s.Flavor["extra_specs"].(map[string]any)
	for key, value := range specs {
		if cluster.IsLiveLimit(key) {
			limits[strings.TrimPrefix(key, clusterapi.LimitScope)] = fmt.Sprint(value)
		}
	}
	return limits
}}
