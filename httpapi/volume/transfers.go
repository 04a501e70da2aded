package volume

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// Microversions in which transfers say more.
const (
	transfersOfSnapshots version = 55 // whether the snapshots stay; and the transfers have an address of their own
	transfersWithHistory version = 57 // from whom, to whom, and whether it was accepted
	transfersOfEncrypted version = 70 // encrypted volumes may be given, too
)

func transferRoutes() (all []route) {
	for _, path := range []string{"/os-volume-transfer", "/volume-transfers"} {
		all = append(all,
			route{"GET", path, listTransfers(false)},
			route{"POST", path, (*call).createTransfer},
			route{"GET", path + "/detail", listTransfers(true)},
			route{"GET", path + "/{id}", (*call).showTransfer},
			route{"DELETE", path + "/{id}", (*call).deleteTransfer},
			route{"POST", path + "/{id}/accept", (*call).acceptTransfer})
	}
	return all
}

// transfer finds the volume that the transfer of the path offers. Only its project sees the transfer; who accepts it has been told the ID.
func (c *call) transfer() (*cluster.Volume, error) {
	v, err := c.offered()
	if err == nil && !c.Caller.Sees(v.Project) {
		err = missing("Transfer", c.Param("id"))
	}
	return v, err
}

func (c *call) offered() (*cluster.Volume, error) {
	id, ok := rest.CanonicalUUID(c.Param("id"))
	v, found := c.View.OfferedVolume(cluster.TransferID(id))
	if !ok || !found {
		return nil, missing("Transfer", c.Param("id"))
	}
	return v, nil
}

// renderTransfer shows a transfer that nobody has accepted yet: others there are not.
func (c *call) renderTransfer(v *cluster.Volume, detailed bool) map[string]any {
	t := v.Transfer
	out := c.shortTransfer(t.ID, t.Name, v.ID)
	if !detailed {
		return out
	}
	out["created_at"] = stamp(t.Created)
	if c.Version >= transfersOfSnapshots {
		out["no_snapshots"] = t.Alone
	}
	if c.Version >= transfersWithHistory {
		out["source_project_id"], out["destination_project_id"], out["accepted"] = v.Project, nil, false
	}
	return out
}

func (c *call) shortTransfer(id cluster.TransferID, name string, volume cluster.VolumeID) map[string]any {
	return map[string]any{"id": id, "name": orNull(name), "volume_id": volume, "links": c.links("/os-volume-transfer/" + string(id))}
}

func listTransfers(detailed bool) func(*call) error {
	return func(c *call) error {
		var items []item
		scope := c.scope()
		for v := range c.View.OfferedVolumes() {
			if scope != "" && v.Project != scope {
				continue
			}
			t := v.Transfer
			items = append(items, item{id: string(t.ID), born: t.Created, show: func() any { return c.renderTransfer(v, detailed) },
				values: map[string]string{"id": string(t.ID), "name": t.Name, "volume_id": string(v.ID)}})
		}
		return c.list("transfers", items)
	}
}

func (c *call) showTransfer() error {
	v, err := c.transfer()
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"transfer": c.renderTransfer(v, true)})
}

func (c *call) transferSchema() *schema.Schema {
	known := map[string]*schema.Schema{"volume_id": schema.Text(1, maxText), "name": schemaText}
	if c.Version >= transfersOfSnapshots {
		known["no_snapshots"] = schema.Boolean()
	}
	return schema.Wrap("transfer", schema.Record(known, "volume_id"))
}

func (c *call) createTransfer() error {
	body, err := osapi.Decode[struct {
		Transfer struct {
			Volume string         `json:"volume_id"`
			Name   *string        `json:"name"`
			Alone  osapi.FlexBool `json:"no_snapshots"`
		} `json:"transfer"`
	}](c.R, c.transferSchema())
	if err != nil {
		return err
	}
	w := &body.Transfer
	v, err := c.volume(c.View, w.Volume)
	if err != nil {
		return err
	}
	if err := c.canTransfer(v); err != nil {
		return err
	}
	key := newAuthKey()
	res, err := c.Change(&cluster.OfferVolume{Volume: v.ID, Transfer: cluster.VolumeTransfer{
		ID: cluster.TransferID(rest.NewUUID()), Name: orEmpty(stripped(w.Name)), Key: sha256.Sum256([]byte(key)), Alone: bool(w.Alone),
	}})
	if err != nil {
		return err
	}
	made, ok := c.View.OfferedVolume(cluster.TransferID(res.IDs[0]))
	if !ok {
		return missing("Transfer", res.IDs[0])
	}
	if made.Transfer.Key != sha256.Sum256([]byte(key)) {
		return cluster.Errorf(cluster.Conflict, "Transfer %s was created by this request before, and its key is shown only once: delete it and create another.", res.IDs[0])
	}
	out := c.renderTransfer(made, true)
	out["auth_key"] = key
	return c.reply(http.StatusAccepted, map[string]any{"transfer": out})
}

// canTransfer refuses what no volume can be given for.
func (c *call) canTransfer(v *cluster.Volume) error {
	if v.Traits.Encrypted && c.Version < transfersOfEncrypted {
		return bad("Invalid volume: transferring encrypted volume is not supported")
	}
	return nil
}

// newAuthKey draws what who accepts a transfer has to say: 128 random bits that anybody can type. Only their hash is kept.
func newAuthKey() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails: crypto/rand stops the program instead
	return hex.EncodeToString(b[:])
}

func (c *call) deleteTransfer() error {
	v, err := c.transfer()
	if err != nil {
		return err
	}
	return c.then(&cluster.WithdrawVolume{Transfer: v.Transfer.ID}, http.StatusAccepted)
}

var acceptSchema = schema.Wrap("accept", schema.Record(map[string]*schema.Schema{"auth_key": {Types: []string{"string", "integer"}}}, "auth_key"))

func (c *call) acceptTransfer() error {
	body, err := osapi.Decode[struct {
		Accept struct {
			Key json.RawMessage `json:"auth_key"`
		} `json:"accept"`
	}](c.R, acceptSchema)
	if err != nil {
		return err
	}
	if c.Caller.Project == nil {
		return cluster.Errorf(cluster.Forbidden, "Policy doesn't allow volume:accept_transfer to be performed.")
	}
	id, name := cluster.TransferID(c.Param("id")), ""
	if !rest.Repeats(c.R, c.View) { // a transfer that was accepted is gone
		v, err := c.offered()
		if err != nil {
			return err
		}
		id, name = v.Transfer.ID, v.Transfer.Name
		sum := sha256.Sum256([]byte(strings.Trim(string(body.Accept.Key), `"`)))
		if subtle.ConstantTimeCompare(sum[:], v.Transfer.Key[:]) != 1 {
			return bad("Invalid auth key: Attempt to transfer %s with invalid auth key.", id)
		}
		if t, ok := c.View.VolumeType(v.Type); ok && !c.sees(t) && v.Project != c.Caller.ProjectID() {
			return cluster.Errorf(cluster.Forbidden, "The project cannot use the type of volume %s. Its owner must retype it, "+
				"or an administrator must give the project access.", v.ID)
		}
	}
	res, err := c.Change(&cluster.AcceptVolume{Transfer: id, Project: c.Caller.ProjectID(), User: c.Caller.User.ID})
	if err != nil {
		return err
	}
	return c.reply(http.StatusAccepted, map[string]any{"transfer": c.shortTransfer(cluster.TransferID(res.IDs[0]), name, cluster.VolumeID(res.IDs[1]))})
}
