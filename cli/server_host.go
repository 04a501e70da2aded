package cli

import (
	"context"
	"runtime/debug"
	"slices"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
)

// serverExtras are the fields of a server that Gophercloud does not decode.
type serverExtras struct {
	Description string `json:"description"`
	HostStatus  string `json:"host_status"` // members get it only while the host is down
}

func (x serverExtras) hostDown() bool { return x.HostStatus == "DOWN" || x.HostStatus == "UNKNOWN" }

// hostNote marks a server whose status is only the last one that its host reported.
func hostNote(s serverRow) any {
	if s.extras.hostDown() {
		return "HOST DOWN"
	}
	return ""
}

// listedServer is read in one pass, while Gophercloud's pages and its own decoder take several.
type listedServer struct {
	plainServer
	serverExtras
	Image any `json:"image"` // a string if the server boots from a volume

	Links []struct{} `json:"links"` // No column shows them, and as maps they are costly to decode.
}

type plainServer servers.Server

var listedServers = resource[listedServer]{kind: "server", service: (*cloud).Compute, key: "server", listPath: "servers/detail"}

// listGCPercent makes garbage collection rare while a list grows, because most of the heap stays in use.
const listGCPercent = 400

// printServers lists servers. The column that marks servers on dead hosts comes last and only when
// there is such a server, so that the other columns stay where scripts expect them.
func (c *cloud) printServers(ctx context.Context, opts serverQuery) error {
	query, err := opts.values()
	if err != nil {
		return err
	}
	defer debug.SetGCPercent(debug.SetGCPercent(listGCPercent))
	listed, err := listedServers.list(ctx, c, query)
	if err != nil {
		return err
	}
	list, extras := make([]servers.Server, len(listed)), make([]serverExtras, len(listed))
	for i, s := range listed {
		list[i], extras[i] = servers.Server(s.plainServer), s.serverExtras
		list[i].Image, _ = s.Image.(map[string]any)
	}
	rows, err := c.rows(ctx, list...)
	if err != nil {
		return err
	}
	for i := range rows {
		rows[i].extras = extras[i]
	}
	columns := serverColumns(opts.AllTenants)
	if c.out.forPeople() && slices.ContainsFunc(list, func(s servers.Server) bool { return len(tagsOf(s)) > 0 }) {
		columns = append(columns, tagsColumn)
	}
	if !c.out.json && slices.ContainsFunc(extras, serverExtras.hostDown) {
		columns = append(columns, column[serverRow]{"Note", "note", hostNote})
		defer c.Note("HOST DOWN: the server's host does not respond, so its status is the last one known.")
	}
	extra := slices.DeleteFunc(serverDetails(), func(c column[serverRow]) bool {
		return c.key == "high_availability" || c.key == "replica" // They take a request for each server.
	})
	return listing[serverRow]{columns: columns, extra: append(extra, tagsColumn)}.print(c.out, rows)
}

func (c *cloud) extrasOf(ctx context.Context, id string) (serverExtras, error) {
	var x serverExtras
	s, err := c.Compute().Client()
	if err != nil {
		return x, err
	}
	err = servers.Get(ctx, s, id).ExtractInto(&x)
	return x, doing("show server "+id, err)
}

// hostWarning is the line of "server show" for a server on a dead host.
func hostWarning(s serverRow) any {
	if s.extras.hostDown() {
		return "HOST DOWN: the host does not respond, so the status is the last one known"
	}
	return ""
}
