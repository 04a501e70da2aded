package volume

import (
	"cmp"
	"maps"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// find gives the volume that the path names, if the caller may see it.
func (c *call) find() (*cluster.Volume, error) { return c.volume(c.View, c.Param("id")) }

func (c *call) volume(view *cluster.View, text string) (*cluster.Volume, error) {
	id, ok := rest.CanonicalUUID(text)
	v, found := view.Volume(cluster.VolumeID(id))
	if !ok || !found || !c.Caller.Sees(v.Project) {
		return nil, missing("Volume", text)
	}
	return v, nil
}

func (c *call) showVolume() error {
	v, err := c.find()
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"volume": c.render(v, true)})
}

type createBody struct {
	Volume struct {
		named
		Size     *osapi.FlexInt    `json:"size"`
		Type     *string           `json:"volume_type"`
		Zone     *string           `json:"availability_zone"`
		Metadata map[string]string `json:"metadata"`
		Image    *string           `json:"imageRef"`
		ImageID  *string           `json:"image_id"`
		Snapshot *string           `json:"snapshot_id"`
		Source   *string           `json:"source_volid"`
		Backup   *string           `json:"backup_id"`
		Group    *string           `json:"group_id"`
		OldGroup *string           `json:"consistencygroup_id"`
		Many     osapi.FlexBool    `json:"multiattach"`
		Hints    *hintsBody        `json:"scheduler_hints"` // where older clients put them
	} `json:"volume"`
	Hints *hintsBody `json:"OS-SCH-HNT:scheduler_hints"`
}

var createSchema = schema.Loose(map[string]*schema.Schema{"volume": schema.Loose(namedSchema(map[string]*schema.Schema{
	"size": schemaSize.OrNull(), "volume_type": schemaText, "availability_zone": schemaRef, "metadata": schemaMetadata,
	"imageRef": schemaRef, "image_id": schemaRef, "snapshot_id": schemaRef, "source_volid": schemaRef, "backup_id": schemaRef,
	"group_id": schemaRef, "consistencygroup_id": schemaRef, "multiattach": schema.Boolean().OrNull(), "scheduler_hints": schemaHints,
})), "OS-SCH-HNT:scheduler_hints": schemaHints}, "volume")

func (c *call) createVolume() error {
	if c.Caller.Project == nil {
		return cluster.Errorf(cluster.Forbidden, "Policy doesn't allow volume:create to be performed.")
	}
	body, err := osapi.Decode[createBody](c.R, createSchema)
	if err != nil {
		return err
	}
	if orEmpty(body.Volume.Backup) != "" {
		return c.createFromBackup(&body)
	}
	v, err := c.ordered(&body)
	if err == nil {
		err = replicable(c.View, &cluster.Volume{Type: v.Type, Traits: v.Traits, Secret: v.Secret}, v.Metadata)
	}
	if err != nil {
		return err
	}
	op, err := c.creation(v, cmp.Or(body.Hints, body.Volume.Hints, &hintsBody{}))
	if err != nil {
		return err
	}
	res, err := c.Change(op)
	if err != nil {
		return err
	}
	made, ok := c.View.Volume(cluster.VolumeID(res.IDs[0])) // not what was proposed, when the client repeats itself
	if !ok {
		return missing("Volume", res.IDs[0])
	}
	return c.reply(http.StatusAccepted, map[string]any{"volume": c.render(made, false)})
}

// ordered makes the record that a client asked for.
func (c *call) ordered(body *createBody) (*cluster.Volume, error) {
	w := &body.Volume
	if orEmpty(w.OldGroup) != "" {
		return nil, unsupported("consistency groups. Use a generic volume group and group_id")
	}
	v := &cluster.Volume{
		ID: cluster.VolumeID(rest.NewUUID()), Project: c.Caller.ProjectID(), User: c.Caller.User.ID,
		Name: orEmpty(w.name()), Description: orEmpty(w.about()), Metadata: w.Metadata,
	}
	if w.Size != nil {
		v.SizeGiB = int64(*w.Size)
	}
	v.Traits.Zone, v.Traits.Multiattach = orEmpty(w.Zone), bool(w.Many)
	if v.Traits.Zone != "" && !c.hasZone(v.Traits.Zone) {
		return nil, bad("Availability zone '%s' is invalid.", clip(v.Traits.Zone))
	}
	if err := c.joinGroup(v, orEmpty(w.Group)); err != nil {
		return nil, err
	}
	standard, err := c.source(v, orEmpty(cmp.Or(w.ImageID, w.Image)), orEmpty(w.Snapshot), orEmpty(w.Source))
	if err != nil {
		return nil, err
	}
	if v.SizeGiB == 0 {
		return nil, bad("Invalid input for field/attribute volume. Value: {}. 'size' is a required property")
	}
	if orEmpty(w.Type) == "" && v.Source != nil && v.Source.Image != "" {
		image, _ := c.View.Image(v.Source.Image)
		t, err := osapi.ImageVolumeType(c.View, c.Caller, image)
		if err != nil {
			return nil, err
		}
		if t != nil {
			standard = t.ID
		}
	}
	return v, c.typed(v, cmp.Or(orEmpty(w.Type), standard, c.View.DefaultVolumeTypeOf(v.Project)))
}

// typed gives a new volume its type and what follows from it. Code NotFound when there is none that the caller may use.
func (c *call) typed(v *cluster.Volume, name string) error {
	t, ok := c.typeNamed(name)
	if !ok {
		return cluster.Errorf(cluster.NotFound, "Volume type with name %s could not be found.", clip(name))
	}
	v.SetBackend(t.Backend())
	v.Type, v.Traits.Multiattach = t.ID, v.Traits.Multiattach || t.Multiattach()
	if t.Encrypted() && len(v.Secret) == 0 {
		v.Secret = osapi.NewPassphrase()
	}
	return c.View.CheckVolumeKeys(t.ID)
}

// source takes over what the volume begins as, and gives the type that follows from it: a copy has the original's, and an encrypted
// original's passphrase.
func (c *call) source(v *cluster.Volume, image, snapshot, original string) (standard string, err error) {
	given := 0
	for _, s := range []string{image, snapshot, original} {
		if s != "" {
			given++
		}
	}
	switch {
	case given > 1:
		return "", bad("Invalid input received: At most one of imageRef, snapshot_id and source_volid can be given.")
	case image != "":
		if err := c.fromImage(v, image); err != nil {
			return "", err
		}
		i, _ := c.View.Image(v.Source.Image)
		if root, ok := i.RootSnapshot(); ok { // The image of a volume-backed server stands for its root volume.
			if n, err := c.snapshot(c.View, string(root)); err == nil && v.SizeGiB != 0 && v.SizeGiB < n.SizeGiB {
				return "", cluster.Errorf(cluster.Invalid, "Invalid input received: Volume size '%dGB' cannot be smaller than the "+
					"snapshot size %dGB. They must be >= original snapshot size.", v.SizeGiB, n.SizeGiB).
					Plainly("The image needs a volume of at least %d GiB.", n.SizeGiB)
			}
			return c.source(v, "", string(root), "")
		}
	case snapshot != "":
		n, err := c.snapshot(c.View, snapshot)
		if err != nil {
			return "", err
		}
		v.Source, v.Secret = &cluster.VolumeSource{Snapshot: n.ID}, n.Secret
		v.SizeGiB = cmp.Or(v.SizeGiB, n.SizeGiB)
		return n.Type, nil
	case original != "":
		from, err := c.volume(c.View, original)
		if err != nil {
			return "", err
		}
		v.Source, v.Secret = &cluster.VolumeSource{Volume: from.ID}, from.Secret
		v.SizeGiB = cmp.Or(v.SizeGiB, from.SizeGiB)
		return from.Type, nil
	}
	return "", nil
}

func (c *call) fromImage(v *cluster.Volume, ref string) error {
	i, err := c.image(ref)
	if err != nil {
		return err
	}
	if i.Data != nil { // Apply refuses an image that has none.
		if err := c.View.CheckImageFormat(i); err != nil {
			return err
		}
	}
	v.Source = &cluster.VolumeSource{Image: i.ID}
	v.ImageMetadata = imageMetadata(i)
	return nil
}

// image finds an image by its ID, its URL or its name, as Cinder does.
func (c *call) image(ref string) (*cluster.Image, error) {
	id, _ := rest.CanonicalUUID(ref[strings.LastIndexByte(ref, '/')+1:])
	found, ok := c.View.Image(cluster.ImageID(id))
	if ok && c.seesImage(found) {
		return found, nil
	}
	found = nil
	for i := range c.View.Images() {
		// Only an image that the project lists is found by name: anybody can offer it one of any name.
		accepted := i.Visibility == cluster.Shared && i.Members[string(c.Caller.ProjectID())] == "accepted"
		if i.Name != ref || i.Hidden || i.Owner != c.Caller.ProjectID() && i.Visibility != cluster.Public && !accepted {
			continue
		}
		if found != nil {
			return nil, cluster.Errorf(cluster.Conflict, "Multiple matches found for '%s', use an ID to be more specific.", clip(ref))
		}
		found = i
	}
	if found == nil {
		return nil, bad("Invalid image identifier or unable to access requested image.")
	}
	return found, nil
}

func (c *call) seesImage(i *cluster.Image) bool {
	return c.Caller.Admin() || i.OpenTo(c.Caller.ProjectID())
}

type updateBody struct {
	Volume struct {
		named
		Metadata *map[string]string `json:"metadata"`
	} `json:"volume"`
}

var updateSchema = schema.Loose(map[string]*schema.Schema{"volume": schema.Loose(namedSchema(map[string]*schema.Schema{"metadata": schemaMetadata}))}, "volume")

func (c *call) updateVolume() error {
	v, err := c.find()
	if err != nil {
		return err
	}
	body, err := osapi.Decode[updateBody](c.R, updateSchema)
	if err != nil {
		return err
	}
	w := &body.Volume
	if w.name() == nil && w.about() == nil && w.Metadata == nil {
		return bad("Invalid input for field/attribute volume. Value: {}. {} does not have enough properties")
	}
	err = c.Update(func(view *cluster.View) (cluster.Op, error) {
		op := &cluster.UpdateVolume{ID: v.ID}
		if w.Metadata != nil {
			_, change, err := ofVolume.find(c, view)
			if err != nil {
				return nil, err
			}
			changed, err := change(maps.Clone(orObject(*w.Metadata)))
			if err != nil {
				return nil, err
			}
			op = changed.(*cluster.UpdateVolume)
		}
		op.Name, op.Description = w.name(), w.about()
		return op, nil
	})
	if err == nil {
		v, err = c.find()
	}
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"volume": c.render(v, false)})
}

func (c *call) deleteVolume() error {
	v, err := c.find()
	if err != nil {
		return err
	}
	cascade, err := c.flag("cascade")
	if err != nil {
		return err
	}
	force, err := c.flag("force")
	if err != nil {
		return err
	}
	if force {
		if err := c.admin("volume:force_delete"); err != nil {
			return err
		}
	}
	if _, err := c.Change(&cluster.DeleteVolume{ID: v.ID, Cascade: cascade, Force: force}); err != nil {
		return err
	}
	return c.done(http.StatusAccepted)
}

// imageMetadata is what a volume remembers of its image, in Cinder's words.
func imageMetadata(i *cluster.Image) map[string]string { return cluster.VolumeImageMetadata(i) }

// changeMetadata replaces, adds to or removes from a map.
func changeMetadata(old, by map[string]string, replace bool) map[string]string {
	if replace {
		return by
	}
	all := maps.Clone(orObject(old))
	maps.Copy(all, by)
	return all
}
