package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/google/uuid"
)

// nicFile describes the twin's second NIC.
const nicFile = "card.xml"

// portActs give a running guest another NIC, and take it away. The API answers when the port is the server's, and the guest gets its NIC after that. So
// both ways are over when libvirt has answered that the guest has it, or has released it. By hand the NIC is described in a file, and is
// attached to the provider bridge without a filter.
func (d *serverPair) portActs() ([]operation, error) {
	definition, err := d.twin.read(d.twin.xml)
	if err != nil {
		return nil, err
	}
	nic, mac, err := secondNIC(definition, uuid.NewString())
	if err != nil {
		return nil, err
	}
	file := filepath.Join(d.twin.dir(), nicFile)
	if err := d.twin.write(file, []byte(nic)); err != nil {
		return nil, err
	}
	name := d.twin.name
	interfaces := "/compute/v2.1/servers/" + d.server.ID + "/os-interface"
	var made struct {
		Attachment struct {
			Port string `json:"port_id"`
		} `json:"interfaceAttachment"`
	}
	return []operation{
		{name: "attach a port", calls: []string{"attach device"},
			ours: func(ctx context.Context) (time.Duration, error) {
				told, start := d.logSize(), time.Now()
				if err := d.admin.post(ctx, interfaces, map[string]any{"interfaceAttachment": map[string]any{"net_id": d.resources.network}}, &made); err != nil {
					return 0, err
				}
				err := d.untilCalled(ctx, told, "attach device")
				return time.Since(start), err
			},
			byHand: d.virsh([]string{"attach-device", name, file, "--persistent"})},
		{name: "detach a port", calls: []string{"detach device from the guest"},
			ours: func(ctx context.Context) (time.Duration, error) {
				told, start := d.logSize(), time.Now()
				if err := d.admin.delete(ctx, interfaces+"/"+made.Attachment.Port); err != nil {
					return 0, err
				}
				err := d.untilCalled(ctx, told, "detach device from the guest")
				return time.Since(start), err
			},
			byHand: func(ctx context.Context) error {
				return errors.Join(d.virshShell.all(ctx, []string{"detach-interface", name, "bridge", "--mac", mac, "--persistent"}),
					d.virshShell.untilGone(ctx, name, mac))
			}},
	}, nil
}

var (
	nicElement   = regexp.MustCompile(`(?s)<interface .*?</interface>`)
	placeElement = regexp.MustCompile(`<(address|alias) [^>]*/>`)
	macOfNIC     = regexp.MustCompile(`<mac address='([0-9a-f:]+)'/>`)
)

// secondNIC derives a second NIC, with another MAC and device, from the first one in a domain's
// definition.
func secondNIC(definition, port string) (nic, mac string, err error) {
	nic = placeElement.ReplaceAllString(nicElement.FindString(definition), "")
	found := macOfNIC.FindStringSubmatch(nic)
	if found == nil {
		return "", "", errors.New("a domain's definition has no NIC")
	}
	mac = "fa:16:40" + found[1][len("fa:16:40"):]
	nic = strings.ReplaceAll(nic, found[1], mac)
	return tapName.ReplaceAllString(nic, "${1}"+port[:11]), mac, nil
}

// untilGone asks virsh for the NICs of a domain until one is not there any more.
func (x *virshShell) untilGone(ctx context.Context, domain, mac string) error {
	ctx, cancel := context.WithTimeout(ctx, virshTimeout)
	defer cancel()
	for {
		said, _, err := x.do(ctx, "domiflist", domain)
		if err != nil || !strings.Contains(said, mac) {
			return err
		}
		if err := sleep(ctx, virshPoll); err != nil {
			return fmt.Errorf("wait until domain %s has lost NIC %s: %w", domain, mac, err)
		}
	}
}
