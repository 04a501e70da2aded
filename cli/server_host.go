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
	defer debug.SetGCPercent(debug.SetGCPercent(listGCPercent))
	rows, err := c.listServerRows(ctx, opts)
	if err != nil {
		return err
	}
	columns := serverColumns(opts.AllTenants)
	if c.out.forPeople() && slices.ContainsFunc(rows, func(s serverRow) bool { return len(tagsOf(s.Server)) > 0 }) {
		columns = append(columns, tagsColumn)
	}
	if !c.out.json && slices.ContainsFunc(rows, func(s serverRow) bool { return s.extras.hostDown() }) {
		columns = append(columns, column[serverRow]{"Note", "note", hostNote})
		defer c.Note("HOST DOWN: the server's host does not respond, so its status is the last one known.")
	}
	return listing[serverRow]{columns: columns, extra: listedServerColumns()}.print(c.out, rows)
}

// listedServerColumns are all columns that a list of servers can be filtered by.
func listedServerColumns() []column[serverRow] {
	columns := slices.DeleteFunc(serverDetails(), func(c column[serverRow]) bool {
		return c.key == "high_availability" || c.key == "replica" // They take a request for each server.
	})
	size := func(title, key, field string) column[serverRow] {
		return column[serverRow]{title, key, func(s serverRow) any {
			n, _ := s.Flavor[field].(float64)
			return int64(n)
		}}
	}
	return append(columns, tagsColumn, size("vCPUs", "vcpus", "vcpus"), size("RAM", "ram_mib", "ram"), size("Disk", "disk_gib", "disk"))
}

func (c *cloud) listServerRows(ctx context.Context, opts serverQuery) ([]serverRow, error) {
	query, err := opts.values()
	if err != nil {
		return nil, err
	}
	listed, err := listedServers.list(ctx, c, query)
	if err != nil {
		return nil, err
	}
	list := make([]servers.Server, len(listed))
	for i, s := range listed {
		list[i] = servers.Server(s.plainServer)
		list[i].Image, _ = s.Image.(map[string]any)
	}
	rows, err := c.rows(ctx, list...)
	for i := range rows {
		rows[i].extras = listed[i].serverExtras
	}
	return rows, err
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
