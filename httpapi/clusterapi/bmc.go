package clusterapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/bmc"
	"github.com/kilonova/kilonova/internal/usertext"
)

// defaultBMCDelay outlasts the reboot of most switches.
const defaultBMCDelay = "5m"

// BMCClient talks to BMCs, after checking that each is that of its node's host.
type BMCClient interface {
	Read(ctx context.Context, view *cluster.View, b *cluster.BMC) (r cluster.BMCReading, systemUUID string)
	PowerOn(ctx context.Context, view *cluster.View, b *cluster.BMC) cluster.BMCReading
}

// BMC is a host's management controller as the API shows it, without the password.
type BMC struct {
	Address     string    `json:"address"`
	User        string    `json:"user"`
	CACert      string    `json:"ca_cert,omitempty"`
	Fingerprint string    `json:"fingerprint,omitempty"`
	SystemUUID  string    `json:"system_uuid"`
	PowerOff    string    `json:"power_off"`
	Delay       string    `json:"delay"`
	Status      string    `json:"status"`
	Problem     string    `json:"problem,omitempty"`
	Checked     time.Time `json:"checked"`
	Fencing     bool      `json:"fencing"`
}

// NewBMC sets or replaces a BMC. It always needs the password, so that no other address gets a stored one.
type NewBMC struct {
	Address     string `json:"address"`
	User        string `json:"user"`
	Password    string `json:"password"`
	CACert      string `json:"ca_cert,omitempty"`
	Fingerprint string `json:"fingerprint,omitempty"`
	SystemUUID  string `json:"system_uuid,omitempty"`
	PowerOff    string `json:"power_off,omitempty"`
	Delay       string `json:"delay,omitempty"`
}

// bmcOf returns nil if the node has none.
func bmcOf(view *cluster.View, node cluster.NodeID) *BMC {
	b, ok := view.BMC(node)
	if !ok {
		return nil
	}
	return &BMC{
		Address: b.Address, User: b.User, CACert: b.CA, Fingerprint: b.Fingerprint, SystemUUID: b.SystemUUID, PowerOff: b.PowerOff,
		Delay: b.Delay.String(), Status: b.Reading.Status, Problem: b.Reading.Problem, Checked: b.Checked.Std(), Fencing: b.Fence.Open(),
	}
}

func (c *call) requireBMCs() error {
	if c.BMCs == nil {
		return cluster.Errorf(cluster.Unsupported, "This node does not support BMCs.")
	}
	return nil
}

func (c *call) findBMC() (*cluster.BMC, error) {
	n, err := c.pathNode()
	if err != nil {
		return nil, err
	}
	b, ok := c.view.BMC(n.ID)
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "The node %s has no BMC.", n.Name)
	}
	return b, nil
}

var ShowBMC = route("GET /nodes/{node}/bmc", forAdmins, classRead, (*call).showBMC,
	spec{reply: "bmc", summary: "Show a host's BMC"})

func (c *call) showBMC() (*BMC, error) {
	b, err := c.findBMC()
	if err != nil {
		return nil, err
	}
	return bmcOf(c.view, b.Node), nil
}

func (c *call) changeBMC(node cluster.NodeID, op cluster.Op) (*BMC, error) {
	if _, err := rest.Change(c.r, c.Backend, op); err != nil {
		return nil, err
	}
	return bmcOf(c.Backend.Local(), node), nil
}

func (req NewBMC) record(n *cluster.Node) (*cluster.BMC, error) {
	b := &cluster.BMC{
		Node: n.ID, User: usertext.Trim(req.User), Password: req.Password, SystemUUID: usertext.Trim(req.SystemUUID), HostUUID: n.Host.UUID,
		Fingerprint: strings.ToLower(strings.ReplaceAll(usertext.Trim(req.Fingerprint), ":", "")),
		PowerOff:    cmp.Or(req.PowerOff, cluster.BMCPowerOffNeeded),
	}
	address, err := bmc.ParseAddress(req.Address)
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "Invalid BMC: %v.", err)
	}
	b.Address = address.String()
	if b.Delay, err = usertext.Duration(cmp.Or(req.Delay, defaultBMCDelay)); err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "The delay must be a duration such as 90s or 5m.")
	}
	switch sum, err := hex.DecodeString(b.Fingerprint); {
	case b.User == "" || b.Password == "":
		return nil, cluster.Errorf(cluster.Invalid, "A BMC needs a user and a password.")
	case b.Fingerprint != "" && (err != nil || len(sum) != sha256.Size):
		return nil, cluster.Errorf(cluster.Invalid, "The fingerprint must be a SHA-256 of 64 hexadecimal digits.")
	case b.SystemUUID != "" && uuid.Validate(b.SystemUUID) != nil:
		return nil, cluster.Errorf(cluster.Invalid, "The system UUID is not a UUID.")
	case address.Scheme == "ipmi" && req.CACert+b.Fingerprint != "":
		return nil, cluster.Errorf(cluster.Invalid, "IPMI uses no certificates.")
	case req.CACert != "" && b.Fingerprint != "":
		return nil, cluster.Errorf(cluster.Invalid, "Give either a CA certificate or a fingerprint.")
	case req.CACert != "":
		if b.CA, err = usertext.CABundle([]byte(req.CACert)); err != nil {
			return nil, cluster.Errorf(cluster.Invalid, "Invalid CA certificate: %v.", err)
		}
	}
	return b, nil
}

var SetBMC = bodyRoute("PUT /nodes/{node}/bmc", forAdmins, classSlow, (*call).setBMC,
	spec{body: "bmc", reply: "bmc", bodyLimit: rest.MaxBodyWithCA, noBarrier: true, needs: (*call).requireBMCs,
		summary: "Check and set a host's BMC"})

// setBMC stores only a BMC that answers, and that is the host's.
func (c *call) setBMC(req NewBMC) (*BMC, error) {
	if err := c.readView(); err != nil {
		return nil, err
	}
	n, err := c.pathNode()
	if err != nil {
		return nil, err
	}
	b, err := req.record(n)
	if err := cmp.Or(err, c.view.CheckVersion(&cluster.PutBMC{})); err != nil {
		return nil, err
	}
	switch b.Reading, b.SystemUUID = c.BMCs.Read(c.r.Context(), c.view, b); {
	case b.Reading.Status == cluster.BMCUnreachable && n.ID == c.Self:
		return nil, cluster.Errorf(cluster.Invalid, "%s Many hosts cannot reach their own BMC, so try another node.", b.Reading.Problem)
	case b.Reading.Problem != "":
		return nil, cluster.Errorf(cluster.Invalid, "%s", b.Reading.Problem)
	case b.Reading.Status == cluster.BMCOff && c.Members.Members()[n.ID].Up:
		return nil, cluster.Errorf(cluster.Invalid, "The BMC belongs to another host: its host is off, but node %s is running.", n.Name)
	}
	return c.changeBMC(n.ID, &cluster.PutBMC{BMC: *b})
}

var UnsetBMC = action("DELETE /nodes/{node}/bmc", forAdmins, classWrite, (*call).unsetBMC,
	spec{summary: "Forget a host's BMC"})

func (c *call) unsetBMC() error {
	n, err := c.pathNode()
	if err == nil {
		_, err = rest.Change(c.r, c.Backend, &cluster.DeleteBMC{Node: n.ID})
	}
	return err
}

var CheckBMC = route("POST /nodes/{node}/bmc/check", forAdmins, classSlow, (*call).checkBMC,
	spec{reply: "bmc", needs: (*call).requireBMCs, summary: "Update a BMC's status"})

func (c *call) checkBMC() (*BMC, error) {
	b, err := c.findBMC()
	if err != nil {
		return nil, err
	}
	reading, _ := c.BMCs.Read(c.r.Context(), c.view, b)
	return c.changeBMC(b.Node, &cluster.ReportBMC{Node: b.Node, Revision: b.Revision, Reading: reading})
}

var PowerOnHost = route("POST /nodes/{node}/power-on", forAdmins, classSlow, (*call).powerOnHost,
	spec{reply: "bmc", needs: (*call).requireBMCs, summary: "Power a host on"})

func (c *call) powerOnHost() (*BMC, error) {
	b, err := c.findBMC()
	if err != nil {
		return nil, err
	}
	if b.Fence.PowerOff {
		return nil, cluster.Errorf(cluster.Conflict, "The host is being powered off. Try again in a minute.")
	}
	reading := c.BMCs.PowerOn(c.r.Context(), c.view, b)
	if reading.Problem != "" {
		return nil, cluster.Errorf(cluster.Conflict, "%s", reading.Problem)
	}
	return c.changeBMC(b.Node, &cluster.ReportBMC{Node: b.Node, Revision: b.Revision, Reading: reading, PoweredOn: true})
}
