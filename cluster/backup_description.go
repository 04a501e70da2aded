package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
)

// backupDescriptionVersion is the version of the JSON that EncodeBackupDescription writes. Adding a
// field does not raise it, because readers ignore the fields that they do not know.
const backupDescriptionVersion = 1

// maxBackupDescription bounds the JSON that DecodeBackupDescription accepts.
const maxBackupDescription = 16 << 20

// BackupContents describes the source of a backup well enough to create it again in another cluster.
// References have a name beside their ID for that reason. It has no passphrase: a backup holds the
// bytes that the guest sees.
type BackupContents struct {
	Cluster     string        `json:"cluster"` // the ID of the cluster that took the backup
	ProjectName string        `json:"project_name,omitempty"`
	Server      *SavedServer  `json:"server,omitempty"`
	Volumes     []SavedVolume `json:"volumes,omitempty"` // in the order of their attachments
}

// SavedServer describes a server. Its Spec has the flavor, the image's properties, the disk layout,
// the metadata, the tags, the key pair and the user data, but no administrator password.
type SavedServer struct {
	ID        InstanceID       `json:"id"`
	User      UserID           `json:"user,omitempty"`
	Spec      Spec             `json:"spec"`
	ImageName string           `json:"image_name,omitempty"`
	Images    []BootImage      `json:"images,omitempty"` // a kernel, ramdisk or ISO image is not saved
	Platform  InstancePlatform `json:"platform,omitzero"`
	Power     Power            `json:"power"`
	Ports     []SavedPort      `json:"ports,omitempty"` // in the order in which the guest sees them
	Takeovers uint64           `json:"takeovers,omitempty"`
	Timeline  Timeline         `json:"timeline,omitempty"` // of its own disks
	KeptOff   bool             `json:"kept_off,omitempty"` // for another cluster; see Mode.TakenOver
}

// SavedReference names another resource.
type SavedReference struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
}

// SavedPort describes a server's port.
type SavedPort struct {
	ID             PortID           `json:"id"`
	Name           string           `json:"name,omitempty"`
	Network        SavedReference   `json:"network"`
	MAC            string           `json:"mac"`
	Addresses      []SavedAddress   `json:"addresses,omitempty"`
	SecurityGroups []SavedReference `json:"security_groups,omitempty"`
	PortSecurity   bool             `json:"port_security,omitempty"`
	AddressPairs   []AddressPair    `json:"address_pairs,omitempty"`
	DHCPOptions    []DHCPOption     `json:"dhcp_options,omitempty"`
	DNSName        string           `json:"dns_name,omitempty"`
	DeviceTag      string           `json:"device_tag,omitempty"`
	Down           bool             `json:"down,omitempty"`
	AutoDelete     bool             `json:"auto_delete,omitempty"`
	QoSPolicy      QoSPolicyID      `json:"qos_policy,omitempty"`

	Model string `json:"model,omitempty"`

	FloatingIPs []SavedFloatingIP `json:"floating_ips,omitempty"`

	Unmanaged bool     `json:"unmanaged,omitempty"` // as its network
	Observed  []string `json:"observed,omitempty"`  // see ObservedPort

	Description string   `json:"description,omitempty"`
	Tags        []string `json:"tags,omitempty"`
}

// SavedAddress is a fixed address of a port.
type SavedAddress struct {
	Subnet  SavedReference `json:"subnet"`
	CIDR    string         `json:"cidr,omitempty"`
	Address string         `json:"address"`
}

// SavedVolume describes a volume. Its ID is also the name of its disk in the manifest.
type SavedVolume struct {
	ID            VolumeID          `json:"id"`
	Name          string            `json:"name,omitempty"`
	Description   string            `json:"description,omitempty"`
	SizeGiB       int64             `json:"size_gib"`
	Type          SavedReference    `json:"type"`
	Backend       string            `json:"backend,omitempty"`
	Traits        VolumeTraits      `json:"traits"`
	Metadata      map[string]string `json:"metadata,omitempty"`
	ImageMetadata map[string]string `json:"image_metadata,omitempty"`
	Attachment    *Attachment       `json:"attachment,omitempty"` // to the saved server
	Takeovers     uint64            `json:"takeovers,omitempty"`
	Origin        VolumeOrigin      `json:"origin,omitzero"`
	Timeline      Timeline          `json:"timeline,omitempty"`
}

// Volume finds a saved volume by its ID.
func (c *BackupContents) Volume(id VolumeID) (*SavedVolume, bool) {
	for i := range c.Volumes {
		if c.Volumes[i].ID == id {
			return &c.Volumes[i], true
		}
	}
	return nil, false
}

// describeBackupSource describes the source of a backup whose plan has no failure.
func (t *tables) describeBackupSource(b *Backup) *BackupContents {
	if original, ok := t.backups.Get(b.Source.Original); ok {
		return original.Saved
	}
	project, _ := lookup(&t.projects, b.Project)
	c := &BackupContents{Cluster: t.clusterID(), ProjectName: project.Name}
	switch b.Kind {
	case BackupOfServer:
		in, _ := t.instances.Get(InstanceID(b.Source.ID))
		c.Server = t.describeSavedServer(in)
		for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
			if b.excludes(v) {
				continue
			}
			saved := t.describeSavedVolume(v)
			if saved.Attachment, _ = v.AttachmentTo(in.ID); v.Shelved() { // That is no part of a backup's format.
				saved.Attachment = new(*saved.Attachment)
				saved.Attachment.Shelved = false
			}
			c.Volumes = append(c.Volumes, saved)
		}
	case BackupOfVolume:
		v, _ := t.volumes.Get(VolumeID(b.Source.ID))
		saved := t.describeSavedVolume(v)
		if n, ok := t.snapshots.Get(b.Source.Snapshot); ok {
			saved.SizeGiB, saved.Traits.Bootable, saved.ImageMetadata, saved.Timeline = n.SizeGiB, n.Bootable, n.ImageMeta, n.Timeline
		}
		c.Volumes = []SavedVolume{saved}
	}
	return c
}

func (t *tables) describeSavedVolume(v *Volume) SavedVolume {
	saved := SavedVolume{
		ID: v.ID, Name: v.Name, Description: v.Description, SizeGiB: v.SizeGiB, Type: SavedReference{ID: v.Type},
		Backend: v.Backend().Name(), Traits: v.Traits, Metadata: v.Metadata, ImageMetadata: v.ImageMetadata,
		Takeovers: v.Takeovers, Timeline: t.presentData(v),
	}
	if t.allKnow(commandSet17) {
		saved.Origin = v.MadeFrom()
	}
	if kind, ok := t.volumeType(v.Type); ok {
		saved.Type = SavedReference{kind.ID, kind.Name}
	}
	return saved
}

func (t *tables) describeSavedServer(in *Instance) *SavedServer {
	image, _ := lookup(&t.images, in.Spec.Image)
	saved := &SavedServer{
		ID: in.ID, User: in.User, Spec: in.Spec, ImageName: image.Name, Images: in.Images, Platform: in.Platform,
		Power: cmp.Or(in.Mode.TakenOver, in.Wanted), Takeovers: in.Takeovers, Timeline: t.presentData(in),
	}
	saved.KeptOff = in.Mode.TakenOver != "" && t.allKnow(commandSet18)
	saved.Spec.AdminPass, saved.Spec.Flavor.Access = "", nil
	for _, id := range in.Ports {
		if p, ok := t.ports.Get(id); ok {
			saved.Ports = append(saved.Ports, t.describeSavedPort(p))
		}
	}
	return saved
}

func (t *tables) describeSavedPort(p *Port) SavedPort {
	network, _ := lookup(&t.networks, p.Network)
	saved := SavedPort{
		ID: p.ID, Name: p.Name, Network: SavedReference{string(p.Network), network.Name}, MAC: p.MAC,
		PortSecurity: p.PortSecurity, AddressPairs: p.AddressPairs, DHCPOptions: p.DHCPOptions, DNSName: p.DNSName,
		DeviceTag: p.DeviceTag, Down: p.Down, AutoDelete: p.AutoDelete, Model: p.Model,
		Unmanaged: network.Unmanaged, Observed: t.observedAddresses(p.ID),
	}
	if t.allKnow(commandSet16) {
		saved.QoSPolicy = p.QoSPolicy
	}
	if t.allKnow(commandSet16) {
		saved.FloatingIPs = t.describeFloatingIPs(p.ID)
	}
	if t.allKnow(commandSet17) {
		saved.Description, saved.Tags = p.Description, p.Tags
	}
	for _, ip := range p.FixedIPs {
		subnet, _ := lookup(&t.subnets, ip.Subnet)
		saved.Addresses = append(saved.Addresses, SavedAddress{SavedReference{string(ip.Subnet), subnet.Name}, subnet.CIDR, ip.Address})
	}
	for _, id := range p.SecurityGroups() {
		group, _ := lookup(&t.securityGroups, id)
		ref := SavedReference{string(id), group.Name}
		if id == t.defaultGroupID(p.Project) { // It has a record only once it is changed.
			ref.Name = "default"
		}
		saved.SecurityGroups = append(saved.SecurityGroups, ref)
	}
	return saved
}

// backupDescription is the JSON in a manifest.
type backupDescription struct {
	Version int     `json:"version"`
	Backup  *Backup `json:"backup"`
}

// EncodeBackupDescription returns the description that goes into a backup's manifest: its record,
// without the fields that only this cluster's catalog needs.
func EncodeBackupDescription(b *Backup) ([]byte, error) { return EncodeProjectBackup(b, nil) }

// DecodeBackupDescription returns the record that EncodeBackupDescription was given. It has Saved and
// Stored, but no target and no status. Errors have the code Invalid.
func DecodeBackupDescription(data []byte) (*Backup, error) {
	if len(data) > maxBackupDescription {
		return nil, Errorf(Invalid, "The backup's description is larger than %d bytes.", maxBackupDescription)
	}
	var head struct {
		Version int `json:"version"`
	}
	if json.Unmarshal(data, &head) == nil && head.Version > backupDescriptionVersion {
		return nil, Errorf(Invalid, "The backup's description has version %d. Upgrade Kilonova to read it.", head.Version)
	}
	var d backupDescription
	err := json.Unmarshal(data, &d)
	if err == nil {
		err = d.check()
	}
	if err != nil {
		return nil, Errorf(Invalid, "The backup's description is not valid: %v", err)
	}
	return d.Backup, nil
}

func (d *backupDescription) check() error {
	b := d.Backup
	if d.Version < 1 || b == nil || b.Saved == nil {
		return fmt.Errorf("it has version %d and no contents", d.Version)
	}
	if err := firstOf(checkBackup(b), oneOf("Backup kind", b.Kind, BackupOfVolume, BackupOfServer, BackupOfCluster)); err != nil {
		return err
	}
	if (b.Kind == BackupOfServer) != (b.Saved.Server != nil) || b.Kind == BackupOfVolume && len(b.Saved.Volumes) != 1 {
		return fmt.Errorf("its contents are not those of a %s", b.Kind)
	}
	return nil
}
