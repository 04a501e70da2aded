package clusterapi

import (
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// ServerLimits are disk and network limits by name, such as disk_write_iops_sec. The names and the
// units are those of a flavor's extra specs, without "quota:". In a request, 0 lifts a limit.
type ServerLimits map[string]int64

// LimitScope turns the name of a limit into its extra spec.
const LimitScope = "quota:"

var ChangeServerLimits = bodyRoute("PATCH /instances/{instance}/limits", forAdmins, classWrite, (*call).changeServerLimits,
	spec{body: "limits", reply: "limits", summary: "Change a server's disk and network limits", doc: "../operations/many-servers.md#limits"})

func (c *call) changeServerLimits(req ServerLimits) (ServerLimits, error) {
	in, err := c.visibleInstance()
	if err != nil {
		return nil, err
	}
	op := &cluster.UpdateInstance{ID: in.ID, Limits: map[string]string{}}
	for name, value := range req {
		op.Limits[LimitScope+name] = ""
		if value != 0 {
			op.Limits[LimitScope+name] = strconv.FormatInt(value, 10)
		}
		if value != 0 && strings.HasPrefix(name, "disk_") && err == nil { // The switch enforces the others.
			err = c.view.CheckFeature(in, cluster.FeatureLimits)
		}
	}
	if err == nil {
		_, err = c.change(op)
	}
	if err != nil {
		return nil, err
	}
	if in, err = c.visibleInstance(); err != nil {
		return nil, err
	}
	now := ServerLimits{}
	for key, text := range in.Spec.Flavor.ExtraSpecs {
		if value, _ := cluster.ParseNumber(text); cluster.IsLiveLimit(key) && value != 0 {
			now[strings.TrimPrefix(key, LimitScope)] = value
		}
	}
	return now, nil
}
