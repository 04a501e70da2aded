package importer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/virt/vmimport"
	"github.com/kilonova/kilonova/virt/vmimport/vsphere"
)

// The defaults for the fields of a Source.
const (
	DefaultTimeout = 2 * time.Minute
	DefaultWait    = 10 * time.Minute
	DefaultTempDir = "/var/tmp"
)

// Source says which machines are imported, and how they are read.
type Source struct {
	Location string   // a file, https://USER@HOST or openstack://CLOUD
	Machines []string // names, IDs or patterns; none stands for the only machine
	DiskDirs []string // further folders in which a file's disks may be
	TempDir  string
	Notes    io.Writer

	// These are for vSphere. User counts if the URL has none.
	User, Thumbprint string
	Password         func(user string) (string, error)
	Timeout          time.Duration // of one request
	Wait             time.Duration // for which it may be busy or silent

	// LogIn logs in to an OpenStack cloud, by its name.
	LogIn func(cloud string) (*client.Cloud, error)
}

// selection is the chosen machines of an open source.
type selection struct {
	machines []*vmimport.Machine
	settings map[string]serverSettings // by machine ID; only an OpenStack cloud has them
	close    func()
}

// List describes the machines of a source. Their disks cannot be read.
func List(ctx context.Context, s Source) ([]*vmimport.Machine, error) {
	opened, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	opened.close()
	return opened.machines, nil
}

func (s Source) open(ctx context.Context) (opened selection, err error) {
	opened.close = func() {}
	switch scheme, rest, _ := strings.Cut(s.Location, "://"); strings.ToLower(scheme) {
	case "https":
		var source *vsphere.Source
		if source, err = s.connectVSphere(ctx); err != nil {
			return opened, err
		}
		opened.close = func() { source.Close(ctx) }
		opened.machines, err = source.Machines(ctx)
	case "openstack":
		var source *sourceCloud
		if source, err = s.connectOpenStack(ctx); err != nil {
			return opened, err
		}
		opened.close = source.Close
		opened.machines, opened.settings, err = source.describeServers(ctx)
	default:
		if rest != "" {
			return opened, wrongOption("a source cannot begin with %s://: give a file, https://USER@HOST or openstack://CLOUD", scheme)
		}
		opened.machines, err = vmimport.ReadFile(ctx, s.Location, s.DiskDirs)
	}
	if err == nil {
		opened.machines, err = selectMachines(opened.machines, s.Machines)
	}
	if err != nil {
		opened.close()
	}
	return opened, err
}

func (s Source) connectVSphere(ctx context.Context) (*vsphere.Source, error) {
	at, err := url.Parse(s.Location)
	if err != nil || at.Host == "" {
		return nil, wrongOption("the source is not a valid URL") // The text may hold a password.
	}
	if _, has := at.User.Password(); has {
		return nil, wrongOption("other users can see a password in the URL: give --source-password-file, or type it when asked")
	}
	login := vsphere.Login{URL: at, User: cmp.Or(at.User.Username(), s.User), Thumbprint: s.Thumbprint, Timeout: s.Timeout, Wait: s.Wait}
	var once sync.Once
	login.Waiting = func(cause error) {
		once.Do(func() {
			terminal.PrintLine(s.Notes, "The source is not answering (%v). Retrying for up to %v.", cause, s.Wait)
		})
	}
	if login.User == "" {
		return nil, wrongOption("give the user in the URL, as in https://root@%s, or with --source-user", at.Host)
	}
	if login.Password, err = s.Password(login.User); err != nil {
		return nil, err
	}
	return vsphere.Connect(ctx, login)
}

// GiB returns the size of the volumes that a machine's disks become.
func GiB(m *vmimport.Machine) (gib int64) {
	for _, d := range m.Disks {
		gib += diskGiB(d)
	}
	return gib
}

func diskGiB(d vmimport.Disk) int64 { return max(1, (d.Bytes+1<<30-1)>>30) }

func selectMachines(all []*vmimport.Machine, patterns []string) ([]*vmimport.Machine, error) {
	if len(patterns) == 0 && len(all) != 1 {
		return nil, wrongOption("the source has %d virtual machines: name some, or give '*' for all", len(all))
	}
	matches := func(m *vmimport.Machine, pattern string) bool {
		matched, _ := path.Match(pattern, m.Name) // A name need not be a valid pattern.
		return matched || pattern == m.Name || pattern == m.ID || pattern == "*"
	}
	for _, pattern := range patterns {
		if pattern != "*" && !slices.ContainsFunc(all, func(m *vmimport.Machine) bool { return matches(m, pattern) }) {
			return nil, fmt.Errorf("the source has no virtual machine named %q", pattern)
		}
	}
	return slices.DeleteFunc(all, func(m *vmimport.Machine) bool {
		return len(patterns) > 0 && !slices.ContainsFunc(patterns, func(pattern string) bool { return matches(m, pattern) })
	}), nil
}
