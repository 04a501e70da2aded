package clusterapi_test

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/hostsystem"
)

type fakeSystems struct{}

func (fakeSystems) DescribeSystem(context.Context, cluster.NodeID) (hostsystem.System, error) {
	return hostsystem.System{RebootReasons: []string{}, Updates: []hostsystem.Update{{Package: "libc6"}}, Links: []hostsystem.Link{{Addresses: []string{}}}}, nil
}

func (fakeSystems) RefreshUpdates(context.Context, cluster.NodeID) error { return nil }

func (fakeSystems) ReadLog(context.Context, cluster.NodeID, int, bool) ([]string, error) {
	return []string{"started"}, nil
}

func (fakeSystems) StagePackage(context.Context, cluster.NodeID, string, []byte, bool) (string, error) {
	return "1.1", nil
}

func (e *exchanges) exchangeHostSystem() {
	e.do("GET /nodes/node-1/system", "")
	e.do("POST /nodes/node-1/check-updates", "")
	e.do("GET /nodes/node-1/log?lines=5&kernel=true", "")
	e.do("POST /roll/package", "!<arch>")
	e.do("POST /roll/cancel", "")
}
