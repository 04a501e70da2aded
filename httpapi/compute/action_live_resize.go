package compute

import (
	"encoding/json"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// liveResizeActions has Kilonova's own action that grows a running server. Nova has none.
var liveResizeActions = map[string]serverAction{
	"liveResize": {rule: "servers:resize", who: member, guards: unlessLocked, do: liveResizeServer},
}

var liveResizeSchema = schema.Record(map[string]*schema.Schema{"flavorRef": schemaFlavorRef}, "flavorRef")

func liveResizeServer(c *call, in *cluster.Instance, raw json.RawMessage) error {
	body, err := decodeAction[struct {
		Flavor flexText `json:"flavorRef"`
	}]("liveResize", raw, liveResizeSchema)
	if err != nil {
		return err
	}
	if err := c.allowedIn(in, "liveResize", []cluster.VMState{cluster.VMActive}); err != nil {
		return err
	}
	if err := c.nodeAnswers(in); err != nil {
		return err
	}
	f, err := c.resizeFlavor(in, string(body.Flavor))
	if err != nil {
		return err
	}
	if err := c.checkFlavorRoot(in, f); err != nil {
		return err
	}
	if c.CheckGrowth != nil && c.first() {
		growth := cluster.Resources{VCPUs: f.VCPUs - in.Spec.Flavor.VCPUs, MemoryMiB: f.MemoryMiB - in.Spec.Flavor.MemoryMiB}
		if err := c.CheckGrowth(in, growth); err != nil {
			return err
		}
	}
	return c.accept(&cluster.BeginLiveResize{ID: in.ID, By: c.by(), Flavor: *f.Clone()})
}
