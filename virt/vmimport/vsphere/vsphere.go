// Package vsphere describes the virtual machines of a vCenter or an ESXi host, and reads their disks
// from its datastores over HTTPS. It needs no VDDK, and only a warm import changes the source.
package vsphere

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/vmware/govmomi/property"
	"github.com/vmware/govmomi/session"
	"github.com/vmware/govmomi/view"
	"github.com/vmware/govmomi/vim25"
	"github.com/vmware/govmomi/vim25/mo"
	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"

	"github.com/kilonova/kilonova/virt/vmimport"
)

// idleConnections is enough for the concurrent reads of a disk.
const idleConnections = 8

// Login says how to reach a vCenter or an ESXi host.
type Login struct {
	URL            *url.URL
	User, Password string
	Thumbprint     string // of a certificate that the system does not trust; SHA-1 or SHA-256

	Timeout time.Duration     // for one request
	Wait    time.Duration     // for a source that is busy or has stopped answering
	Waiting func(cause error) // is told that a wait begins, also concurrently; may be nil
}

// Source is a session with a vCenter or an ESXi host.
type Source struct {
	client *vim25.Client
	login  Login
}

// Connect logs in. The caller calls Close.
func Connect(ctx context.Context, l Login) (s *Source, err error) {
	err = l.retry(ctx, isBusy, func() error {
		s, err = connect(ctx, l)
		return err
	})
	return s, err
}

func connect(ctx context.Context, l Login) (*Source, error) {
	endpoint := &url.URL{Scheme: "https", Host: l.URL.Host, Path: vim25.Path}
	connection := soap.NewClient(endpoint, false)
	connection.Timeout, connection.DefaultTransport().MaxIdleConnsPerHost = l.Timeout, idleConnections
	if l.Thumbprint != "" {
		trustThumbprint(connection.DefaultTransport(), endpoint.Hostname(), l.Thumbprint)
	}
	client, err := vim25.NewClient(ctx, connection)
	if untrusted := new(tls.CertificateVerificationError); errors.As(err, &untrusted) {
		return nil, &UntrustedError{endpoint.Host, soap.ThumbprintSHA256(untrusted.UnverifiedCertificates[0])}
	} else if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", endpoint.Host, err)
	}
	s := &Source{client: client, login: l}
	if err := s.logIn(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// logIn starts a session unless there is one. A session can expire while disks are read.
func (s *Source) logIn(ctx context.Context) error {
	sessions := session.NewManager(s.client)
	if current, err := sessions.UserSession(ctx); err == nil && current != nil {
		return nil
	}
	if err := sessions.Login(ctx, url.UserPassword(s.login.User, s.login.Password)); err != nil {
		return fmt.Errorf("log in to %s as %s: %w", s.login.URL.Host, s.login.User, err)
	}
	return nil
}

// Close logs out.
func (s *Source) Close(ctx context.Context) {
	_ = session.NewManager(s.client).Logout(ctx) // The session also expires by itself.
	s.client.CloseIdleConnections()
}

// list reads properties of all objects of a kind below root.
func (s *Source) list(ctx context.Context, root types.ManagedObjectReference, kind string, properties []string, into any) error {
	v, err := view.NewManager(s.client).CreateContainerView(ctx, root, []string{kind}, true)
	if err != nil {
		return fmt.Errorf("list objects of the kind %s: %w", kind, err)
	}
	defer func() { _ = v.Destroy(ctx) }() // A view ends with its session.
	return v.Retrieve(ctx, []string{kind}, properties, into)
}

var machineProperties = []string{"name", "config", "runtime.powerState", "snapshot"}

// Machines describes the machines and templates of all datacenters.
func (s *Source) Machines(ctx context.Context) (all []*vmimport.Machine, err error) {
	err = s.login.retry(ctx, isTransient, func() error {
		all, err = s.machines(ctx)
		return err
	})
	return all, err
}

func (s *Source) machines(ctx context.Context) (all []*vmimport.Machine, err error) {
	var datacenters []mo.Datacenter
	if err := s.list(ctx, s.client.ServiceContent.RootFolder, "Datacenter", []string{"name"}, &datacenters); err != nil {
		return nil, err
	}
	for _, dc := range datacenters {
		var vms []mo.VirtualMachine
		var networks []mo.Network
		var hosts []mo.HostSystem
		ancestors, err := mo.Ancestors(ctx, s.client, s.client.ServiceContent.PropertyCollector, dc.Self)
		err = errors.Join(err, s.list(ctx, dc.Self, "VirtualMachine", machineProperties, &vms), s.list(ctx, dc.Self, "Network", []string{"name"}, &networks),
			s.list(ctx, dc.Self, "HostSystem", []string{"config.autoStart"}, &hosts))
		if err != nil {
			return nil, err
		}
		var path []string
		for _, a := range ancestors[1:] { // The root folder is not part of a path.
			path = append(path, a.Name)
		}
		d := describer{Source: s, datacenter: strings.Join(path, "/"), networks: map[string]string{}}
		for _, n := range networks {
			d.networks[n.Self.Value] = unescape(n.Name)
		}
		for _, vm := range vms {
			m := d.machine(vm)
			if startsWithHost(vm.Self, hosts) {
				m.Autostart = "the host's autostart list"
			}
			all = append(all, m)
		}
	}
	slices.SortStableFunc(all, func(a, b *vmimport.Machine) int { return cmp.Compare(a.Name, b.Name) })
	vmimport.SeparateNetworks(all...)
	return all, nil
}

// startsWithHost reports whether a machine is in the list that a host powers on at its boot.
func startsWithHost(vm types.ManagedObjectReference, hosts []mo.HostSystem) bool {
	return slices.ContainsFunc(hosts, func(h mo.HostSystem) bool {
		if h.Config == nil || h.Config.AutoStart == nil {
			return false
		}
		start := h.Config.AutoStart
		enabled := start.Defaults != nil && start.Defaults.Enabled != nil && *start.Defaults.Enabled
		return enabled && slices.ContainsFunc(start.PowerInfo, func(p types.AutoStartPowerInfo) bool {
			return p.Key == vm && strings.EqualFold(p.StartAction, string(types.AutoStartActionPowerOn))
		})
	})
}

// unescape decodes the three characters that vSphere escapes in names.
var unescape = strings.NewReplacer("%2f", "/", "%5c", `\`, "%25", "%").Replace

// version changes when a machine is reconfigured or started.
func version(vm mo.VirtualMachine) string {
	if vm.Config == nil {
		return ""
	}
	return fmt.Sprint(vm.Config.ChangeVersion, vm.Runtime.PowerState, vm.Snapshot != nil)
}

func (s *Source) checkUnchanged(ctx context.Context, before mo.VirtualMachine) error {
	if err := s.logIn(ctx); err != nil {
		return err
	}
	var now mo.VirtualMachine
	if err := property.DefaultCollector(s.client).RetrieveOne(ctx, before.Self, machineProperties, &now); err != nil {
		return fmt.Errorf("check that %s is still off: %w", before.Name, err)
	}
	if version(now) != version(before) {
		return fmt.Errorf("%s was %w", before.Name, vmimport.ErrChanged)
	}
	return nil
}
