package libvirt

import (
	"context"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"net"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/virt"
)

// checkRBD refuses an image that libvirt could not open.
func checkRBD(r *virt.RBDImage) error {
	if r.Monitors == "" || r.Pool == "" || r.Image == "" || r.User == "" || r.KeyID == "" || r.Key == "" {
		return errors.New("an RBD image needs monitors, a pool, a name, a user and a key")
	}
	return nil
}

// rbdNamespacesSince is the first version of libvirt that reads "pool/namespace/image". Earlier ones
// look for an image with a slash in its name.
const rbdNamespacesSince = 11_006_000

// CheckRBDNamespaces implements virt.RBDNamespaceChecker.
func (d *Driver) CheckRBDNamespaces(ctx context.Context) error {
	version, err := ask(ctx, d.rpc, "get libvirt's version", func(l *rpc.Libvirt) (uint64, error) { return l.ConnectGetLibVersion() })
	if err != nil || version >= rbdNamespacesSince {
		return err
	}
	return fmt.Errorf("guests cannot open images in an RBD namespace with libvirt %d.%d: upgrade it to 11.6 or later, "+
		"or use a pool without a namespace", version/1_000_000, version/1000%1000)
}

// cephSecretID names the key of a pool among libvirt's secrets.
func cephSecretID(r *virt.RBDImage) string { return secretID(virt.DiskID("ceph/" + r.KeyID)) }

// rbdSource renders the source of a disk in a Ceph pool.
func rbdSource(r *virt.RBDImage) *libvirtxml.DomainDiskSource {
	source := &libvirtxml.DomainDiskSourceNetwork{Protocol: "rbd", Name: r.String(),
		Auth: &libvirtxml.DomainDiskAuth{Username: r.User, Secret: &libvirtxml.DomainDiskSecret{Type: "ceph", UUID: cephSecretID(r)}}}
	for _, monitor := range r.Monitors.Names() {
		host, port, err := net.SplitHostPort(monitor)
		if err != nil { // Without a port, Ceph tries both of its default ports.
			host, port = monitor, ""
		}
		source.Hosts = append(source.Hosts, libvirtxml.DomainDiskSourceHost{Name: host, Port: port})
	}
	return &libvirtxml.DomainDiskSource{Network: source}
}

// rbdSources returns virt.Landing.Sources: for each disk in a Ceph pool, a disk element with only its
// source.
func rbdSources(disks []virt.Disk) (map[virt.DiskID]string, error) {
	sources := map[virt.DiskID]string{}
	for _, disk := range disks {
		if disk.RBD == nil {
			continue
		}
		text, err := xml.Marshal(&libvirtxml.DomainDisk{Source: rbdSource(disk.RBD)})
		if err != nil {
			return nil, err
		}
		sources[disk.ID] = string(text)
	}
	return sources, nil
}

// landRBD gives a migrating disk the destination's monitors and user, because the secret there has
// that user's key. libvirt's ABI check of a migration does not compare the sources of disks.
func landRBD(source *libvirtxml.DomainDiskSourceNetwork, text string) error {
	if text == "" {
		return nil
	}
	var there libvirtxml.DomainDisk
	if err := xml.Unmarshal([]byte(text), &there); err != nil {
		return err
	}
	if there.Source == nil || there.Source.Network == nil {
		return errors.New("it is not a network source")
	}
	source.Hosts, source.Auth = there.Source.Network.Hosts, there.Source.Network.Auth
	return nil
}

// keepCephKey gives libvirt the key of a pool, in its memory only. All disks in the pool share the
// secret, so it is not deleted with a disk.
func (d *Driver) keepCephKey(ctx context.Context, r *virt.RBDImage) error {
	key, err := base64.StdEncoding.DecodeString(r.Key)
	if err != nil {
		return errors.New("the Ceph key is not in base64")
	}
	text, err := xml.Marshal(libvirtxml.Secret{
		Ephemeral: "yes", Private: "yes", UUID: cephSecretID(r), Description: "Ceph pool of Kilonova",
		Usage: &libvirtxml.SecretUsage{Type: "ceph", Name: "kilonova-" + r.KeyID},
	})
	if err != nil {
		return err
	}
	err = tell(ctx, d.rpc, "define secret", func(l *rpc.Libvirt) error {
		s, err := l.SecretDefineXML(string(text), 0)
		if err != nil {
			return err
		}
		return l.SecretSetValue(s, key, 0)
	})
	if err != nil {
		return fmt.Errorf("store the key of Ceph pool %s: %w", r.Pool, err)
	}
	return nil
}

// plugPath identifies a disk's storage in the record of an attachment that is under way.
func plugPath(disk virt.Disk) string {
	if disk.RBD != nil {
		return "rbd:" + disk.RBD.Image
	}
	return disk.Path
}

// opens reports whether a node is the storage that a plugPath names. QEMU names an RBD image by its
// options, in JSON.
func (n blockNode) opens(path string) bool {
	if image, ok := strings.CutPrefix(path, "rbd:"); ok {
		return strings.Contains(n.File, `"image": "`+image+`"`)
	}
	return n.File == path
}

// remote reports whether the disk is in a Ceph or SAN pool, and so has no file.
func (v diskView) remote() bool { return v.Source.Protocol != "" || v.Source.Dev != "" }
