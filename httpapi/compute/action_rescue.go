package compute

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/schema"
)

var rescueActions = map[string]serverAction{
	"rescue":   {rule: "os-rescue", who: member, guards: unlessLocked, body: rescueSchema, do: rescueServer},
	"unrescue": {rule: "os-unrescue", who: member, guards: unlessLocked, do: unrescueServer},
}

var rescueSchema = schema.Record(map[string]*schema.Schema{
	"adminPass": schema.Text(0, 255), "rescue_image_ref": schemaUUID}).OrNull()

// rescueOfVolumes is the microversion from which servers that boot from a volume can be rescued.
const rescueOfVolumes version = 87

// rescueServer boots a server from another image, or from a fresh copy of its own, with its disk beside it.
func rescueServer(c *call, in *cluster.Instance, raw json.RawMessage) error {
	var body struct {
		Pass  *string `json:"adminPass"`
		Image string  `json:"rescue_image_ref"`
	}
	if err := json.Unmarshal(raw, &body); err != nil {
		return bad("Malformed request body")
	}
	states := []cluster.VMState{cluster.VMActive, cluster.VMStopped, cluster.VMError}
	if err := c.allowedIn(in, "rescue", states); err != nil {
		return err
	}
	if in.Spec.Boot.Volume && c.Version < rescueOfVolumes && flavorRoot(c.View, in) == nil {
		return bad("Instance %s cannot be rescued: Cannot rescue a volume-backed instance", in.ID)
	}
	op := &cluster.RescueInstance{ID: in.ID, By: c.by(), AdminPass: chosenOr(body.Pass)}
	ref := body.Image
	if ref == "" {
		ref = string(imageOfServer(c.View, in))
	}
	if ref == "" {
		return bad("Instance %s cannot be rescued: Cannot rescue a volume-backed instance without an image", in.ID)
	}
	image, boot, err := c.bootImage(ref)
	if err != nil {
		return err
	}
	if have := c.rescueRoom(in); image.ID != in.Spec.Image && diskSize(image) > have*gib {
		return bad("Instance %s cannot be rescued: image %s needs a disk of %d bytes, but the server's disk has %d.", in.ID, image.ID, diskSize(image), have*gib)
	}
	if op.Device, op.Bus, err = c.rescueDevice(in, image); err != nil {
		return err
	}
	rescued := *in
	rescued.Mode.Rescue = &cluster.Rescue{Device: op.Device, Bus: op.Bus}
	if err := c.View.CheckDisks(&rescued); err != nil {
		return err
	}
	op.Image, op.Kernel, op.Ramdisk, op.Cmdline = image.ID, boot.Kernel, boot.Ramdisk, boot.Properties["os_command_line"]
	if _, err := c.Change(op); err != nil {
		return err
	}
	return c.sendPassword(op.AdminPass)
}

// rescueRoom is how large a rescue disk may be, in GiB: as the disk that the server has otherwise. No room is counted for it.
func (c *call) rescueRoom(in *cluster.Instance) int64 {
	room := max(in.Spec.Flavor.DiskGiB, in.Spec.Boot.MinDiskGiB, 1)
	for v, a := range c.View.VolumesOf(in.ID) {
		if a.Boot {
			room = max(room, v.SizeGiB)
		}
	}
	return room
}

// What an image may want its disk to be to a guest that is rescued with it.
var (
	rescueDevices = []string{"disk", "cdrom"}
	rescueBuses   = []string{"virtio", "scsi", "sata", "ide", "usb"}
)

// rescueDevice reads from an image what its disk is to be. If it says anything, the server's other disks all stay where they are: a stable device rescue.
func (c *call) rescueDevice(in *cluster.Instance, image *cluster.Image) (device, bus string, err error) {
	device, bus = cluster.ParseWord(image.Properties["hw_rescue_device"]), cluster.ParseWord(image.Properties["hw_rescue_bus"])
	if device == "" && bus != "virtio" && isISO(image) {
		device = cdromKind
		if in.Spec.Boot.Layout == nil && in.Spec.Boot.Properties["hw_cdrom_bus"] == "" {
			bus = cmp.Or(bus, "sata") // The driver would use the root disk's bus, which may have no CD-ROMs.
		}
	}
	if device == "" && bus == "" {
		return "", "", nil
	}
	device = cmp.Or(device, rescueDevices[0])
	switch {
	case !slices.Contains(rescueDevices, device):
		err = bad("Instance %s cannot be rescued: Requested rescue device '%.64s' is not supported", in.ID, device)
	case bus != "" && !slices.Contains(rescueBuses, bus):
		err = bad("Instance %s cannot be rescued: Requested rescue bus '%.64s' is not supported", in.ID, bus)
	}
	return device, bus, err
}

func unrescueServer(c *call, in *cluster.Instance, _ json.RawMessage) error {
	if err := c.allowedIn(in, "unrescue", []cluster.VMState{cluster.VMRescued}); err != nil {
		return err
	}
	return c.accept(&cluster.RescueInstance{ID: in.ID, By: c.by(), End: true})
}
