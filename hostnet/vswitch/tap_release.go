package vswitch

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// releaseTap takes a tap out of service, and deletes it unless a guest still has it open. QEMU 10
// aborts when its guest resets a NIC whose tap is gone, which a guest does when it gives the NIC up.
//
// The tap is renamed first. No guest can open it after the check, and the port's next guest gets
// a tap of its own.
func releaseTap(host *netns.Namespace, name string) error {
	link, err := findLink(host, name)
	if link == nil {
		return err
	}
	if _, ok := link.(*netlink.Tuntap); !ok {
		return deleteLink(host, name)
	}
	released := fmt.Sprintf("%s%012x", releasedTapPrefix, link.Attrs().Index)
	if err := errors.Join(host.LinkSetDown(link), host.LinkSetName(link, released)); err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("release tap %s: %w", name, err)
	}
	return deleteClosedTap(host, link.Attrs().Index, released)
}

// PruneReleasedTaps deletes the taps of removed ports that their guests have closed since.
func (s *Switches) PruneReleasedTaps() error {
	host := s.config.Dir.Host()
	links, err := listLinks(host)
	errs := []error{err}
	for _, link := range links {
		if attrs := link.Attrs(); hasToken(attrs.Name, releasedTapPrefix) {
			errs = append(errs, deleteClosedTap(host, attrs.Index, attrs.Name))
		}
	}
	return errors.Join(errs...)
}

func deleteClosedTap(host *netns.Namespace, index int, name string) error {
	switch open, err := hasCarrier(host, index); {
	case open, errors.Is(err, unix.ENODEV):
		return nil
	case err != nil:
		return fmt.Errorf("check whether tap %s is open: %w", name, err)
	}
	return deleteLink(host, name)
}

// hasCarrier works for a link that is down, whose flags never show a carrier. A tap has one while a
// process has it open.
func hasCarrier(ns *netns.Namespace, index int) (bool, error) {
	header := nl.NewIfInfomsg(unix.AF_UNSPEC)
	header.Index = int32(index)
	req := nl.NewNetlinkRequest(unix.RTM_GETLINK, 0)
	req.AddData(header)
	replies, err := ns.Execute(unix.NETLINK_ROUTE, req)
	if err != nil {
		return false, err
	}
	for _, reply := range replies {
		attrs, err := nl.ParseRouteAttrAsMap(reply[header.Len():])
		if carrier := attrs[unix.IFLA_CARRIER].Value; err == nil && len(carrier) == 1 {
			return carrier[0] != 0, nil
		}
	}
	return false, errors.New("the kernel did not report the carrier")
}
