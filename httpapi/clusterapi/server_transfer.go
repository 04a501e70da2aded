package clusterapi

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// NewTransfer asks to move a server to another project, below the key "transfer". Both fields take an
// ID or a name.
type NewTransfer struct {
	Project string `json:"project"`
	Network string `json:"network,omitempty"` // for the NICs whose network the project cannot use
}

// Transfer describes the move of a server to another project, below the key "transfer".
type Transfer struct {
	Project Ref      `json:"project"`
	Notes   []string `json:"notes"` // what else changes
	// LostNetworks are the server's networks that the project cannot use, and Networks those that it can.
	LostNetworks []Ref `json:"lost_networks"`
	Networks     []Ref `json:"networks"`

	Refusal string `json:"refusal,omitempty"` // in a preview: why the move would be refused
}

func (c *call) describeTransfer(in *cluster.Instance, project string) (*Transfer, error) {
	if project == "" {
		return nil, cluster.Errorf(cluster.Invalid, "The move needs a project.")
	}
	id, err := c.findProject(project)
	if err != nil {
		return nil, err
	}
	to, _ := c.view.Project(id)
	x := &Transfer{Project: Ref{ID: string(id), Name: to.Name}, Notes: append([]string{}, c.view.TransferNotes(in, to)...), LostNetworks: []Ref{}, Networks: []Ref{}}
	ports := c.view.PortsWithSubports(in)
	for n := range c.view.Networks() {
		if ref := (Ref{ID: string(n.ID), Name: n.Name}); c.view.MayUseNetwork(id, n) {
			x.Networks = append(x.Networks, ref)
		} else if slices.ContainsFunc(ports, func(p *cluster.Port) bool { return p.Network == n.ID }) {
			x.LostNetworks = append(x.LostNetworks, ref)
		}
	}
	return x, nil
}

var PreviewTransfer = route("GET /instances/{instance}/transfer?project&network", forAdmins, classRead, (*call).previewTransfer,
	spec{reply: "transfer", summary: "Preview a move to another project"})

func (c *call) previewTransfer() (*Transfer, error) {
	in, err := c.pathServer()
	if err != nil {
		return nil, err
	}
	query := c.r.URL.Query()
	x, op, err := c.planTransfer(in, NewTransfer{Project: query.Get("project"), Network: query.Get("network")})
	if err != nil {
		return nil, err
	}
	if err := c.view.Fork().Try(op); err != nil {
		x.Refusal = err.Error()
	}
	return x, nil
}

var TransferServer = lateBodyRoute("POST /instances/{instance}/transfer", forAdmins, classWrite, (*call).transferServer,
	spec{body: "transfer", reply: "transfer", summary: "Move a server to another project"})

func (c *call) transferServer(read lateBody[NewTransfer]) (*Transfer, error) {
	in, err := c.pathServer()
	req, bodyErr := read()
	if err = cmp.Or(err, bodyErr); err != nil {
		return nil, err
	}
	x, op, err := c.planTransfer(in, req)
	if err != nil {
		return nil, err
	}
	_, err = c.change(op)
	return x, err
}

func (c *call) planTransfer(in *cluster.Instance, asked NewTransfer) (*Transfer, *cluster.TransferInstance, error) {
	x, err := c.describeTransfer(in, asked.Project)
	if err != nil {
		return nil, nil, err
	}
	op := &cluster.TransferInstance{ID: in.ID, By: c.by(), Project: cluster.ProjectID(x.Project.ID)}
	if text := asked.Network; text != "" {
		var found []*Ref
		for _, n := range x.Networks {
			if n.ID == text || n.Name == text {
				found = append(found, &n)
			}
		}
		if len(found) == 0 {
			return nil, nil, cluster.Errorf(cluster.NotFound, "Project %s has no network %.64q that it can use.", x.Project.Name, text)
		}
		n, err := only("Network", text, found, func(n *Ref) string { return n.ID })
		if err != nil {
			return nil, nil, err
		}
		op.Network = cluster.NetworkID(n.ID)
	}
	return x, op, nil
}
