package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/url"

	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/virt/vmimport"
	"github.com/kilonova/kilonova/virt/vmimport/vsphere"
)

const importHelp = `SOURCE is one of:
  FILE                   an OVA, an OVF descriptor, a .vmx file or its folder, an XVA,
                         a Proxmox configuration file or a libvirt domain's XML
  https://USER@HOST      a vCenter or an ESXi host
  openstack://CLOUD      another OpenStack cloud, by its name in clouds.yaml

VM is a machine's name at the source, or a pattern such as 'web-*'. It may be left out if the source has only one.`

// importSourceFlags say how a source is read.
type importSourceFlags struct {
	diskDirs                       []string
	user, passwordFile, thumbprint string
	timeout, wait                  time.Duration
	tempDir                        string

	settings map[string]serverSettings // by machine ID, once an OpenStack cloud has been read
}

// importFlags are the flags of the import commands.
type importFlags struct {
	importSourceFlags

	name, flavor, volumeType, pool, network, keyName string
	networkMap, addresses                            []string
	groups, properties                               []string
	nics                                             importNICFlags
	convert                                          importConvertFlags
	diskBus                                          string
	noPortSecurity, noStart, resetFirmware           bool
	warm, shutdown                                   bool
	ha                                               *bool
}

func newImportCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "import", Short: "Import virtual machines from VMware, Proxmox, XCP-ng, libvirt or OpenStack"}
	f.add(cmd)
	cmd.AddCommand(newImportListCommand(), newImportJobCommand(), newImportProjectCommand(f),
		newImportAction(f, "plan", "Show what an import would do, and what prevents it", (*importBatch).printPlan),
		newImportAction(f, "run", "Import virtual machines, or continue an interrupted import", (*importBatch).run),
		newImportAction(f, "discard", "Delete the volumes and ports of unfinished imports", (*importBatch).discard))
	return cmd
}

func (q *importFlags) addSource(cmd *cobra.Command) {
	cmd.Long = cmd.Short + ".\n\n" + importHelp
	fl := cmd.Flags()
	fl.StringArrayVar(&q.diskDirs, "disk-dir", nil, "further folder in which a descriptor's disks may be; may be given more than once")
	fl.StringVar(&q.user, "source-user", "", "user name for vSphere, if the URL has none")
	fl.StringVar(&q.passwordFile, "source-password-file", "", "file with the password for vSphere, or - for standard input (default: ask)")
	fl.StringVar(&q.thumbprint, "thumbprint", "", "SHA-256 fingerprint of vSphere's certificate, if this machine does not trust its CA")
	fl.DurationVar(&q.timeout, "source-timeout", 2*time.Minute, "how long one request to vSphere or OpenStack may take")
	fl.DurationVar(&q.wait, "source-wait", 10*time.Minute, "how long to keep trying while vSphere is busy or silent")
}

var machineColumns = []column[*vmimport.Machine]{
	{"Name", "name", func(m *vmimport.Machine) any { return m.Name }},
	{"vCPUs", "vcpus", func(m *vmimport.Machine) any { return m.VCPUs }},
	{"RAM MiB", "ram_mib", func(m *vmimport.Machine) any { return m.MemoryMiB }},
	{"Disks", "disks", func(m *vmimport.Machine) any { return len(m.Disks) }},
	{"Disk GiB", "disk_gib", func(m *vmimport.Machine) any { return machineGiB(m) }},
	{"NICs", "nics", func(m *vmimport.Machine) any { return len(m.NICs) }},
	{"Refused", "refused", func(m *vmimport.Machine) any { return strings.Join(m.Refusals, " ") }},
}

func diskGiB(d vmimport.Disk) int64 { return max(1, (d.Bytes+1<<30-1)>>30) }

func machineGiB(m *vmimport.Machine) (gib int64) {
	for _, d := range m.Disks {
		gib += diskGiB(d)
	}
	return gib
}

func newImportListCommand() *cobra.Command {
	var q importFlags
	cmd := &cobra.Command{Use: "list SOURCE [VM...]", Short: "List the virtual machines of a source", Args: cobra.MinimumNArgs(1)}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		out, err := newPrinter(cmd)
		if err != nil {
			return err
		}
		if len(args) == 1 {
			args = append(args, "*")
		}
		return q.withMachines(cmd, args, func(all []*vmimport.Machine) error {
			for _, m := range all {
				vmimport.Translate(m)
			}
			return printList(out, machineColumns, all)
		})
	}
	q.addSource(cmd)
	return cmd
}

func newImportAction(f *cloudFlags, verb, short string, do func(*importBatch, context.Context) error) *cobra.Command {
	var q importFlags
	cmd := f.command(verb+" SOURCE [VM...]", short, cobra.MinimumNArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		return q.withMachines(cmd, args, func(machines []*vmimport.Machine) error {
			b, err := c.planImport(cmd.Context(), &q, machines, verb == "plan")
			if err != nil {
				return err
			}
			if verb != "discard" {
				if err := b.askCluster(cmd.Context()); err != nil {
					return err
				}
			}
			return do(b, cmd.Context())
		})
	})
	cmd.ValidArgsFunction = nil // The shell completes file names.
	q.addSource(cmd)
	fl := cmd.Flags()
	fl.StringVar(&q.name, "name", "", "name of the server, if one machine is imported (default: its name at the source)")
	fl.StringVar(&q.tempDir, "temp-dir", "/var/tmp", "folder for a conversion, a snapshot of libvirt, or one disk at a time from another OpenStack cloud")
	if verb == "discard" {
		fl.BoolVar(&q.warm, "warm", false, "remove the snapshot of a warm import even if its volumes are gone")
		return cmd
	}
	cmd.Example = `  kilonova import ` + verb + ` appliance.ova --network lan
  kilonova import ` + verb + ` https://root@esxi.example.org 'web-*' --network-map 'VM Network=lan'
  kilonova import ` + verb + ` /etc/pve/qemu-server/100.conf --ip BC:24:11:00:00:01=192.0.2.50`
	fl.StringVar(&q.flavor, "flavor", "", "flavor, in place of each machine's own number of CPUs and memory")
	fl.StringVar(&q.volumeType, "volume-type", "", "type of the volumes (default: local)")
	fl.StringVar(&q.pool, "pool", "", "pool of the volumes (default: local)")
	cmd.MarkFlagsMutuallyExclusive("pool", "volume-type")
	fl.StringVar(&q.network, "network", "", "network for NICs that --network-map does not cover (default: the one with the same name, or the only one)")
	fl.StringArrayVar(&q.networkMap, "network-map", nil, "SOURCE=NETWORK: the network for NICs on a network of the source; may be given more than once")
	fl.StringArrayVar(&q.addresses, "ip", nil, "MAC=ADDRESS: the fixed address of a NIC; may be given more than once")
	fl.StringArrayVar(&q.nics.names, "nic-name", nil, "MAC=NAME: the name that a NIC has in its guest, if the plan expects another; may be given more than once")
	fl.BoolVar(&q.nics.newMACs, "new-macs", false, "give the NICs new MAC addresses")
	fl.StringArrayVar(&q.groups, "security-group", nil, "security group, by name or ID; may be given more than once (default: those at an OpenStack source, or the group named default)")
	fl.BoolVar(&q.noPortSecurity, "no-port-security", false, "let the guests use any address, without security groups")
	fl.StringArrayVar(&q.properties, "property", nil, "property KEY=VALUE of the servers; may be given more than once")
	fl.StringVar(&q.diskBus, "disk-bus", "", "bus of all disks: virtio, scsi (virtio-scsi), sata or ide (default: the closest to the source's)")
	fl.BoolVar(&q.noStart, "no-start", false, "create the servers stopped")
	fl.BoolVar(&q.resetFirmware, "reset-firmware", false, "leave the UEFI variables and the TPM state behind")
	fl.StringVar(&q.keyName, "key-name", "", "key pair to offer to guests that run cloud-init")
	fl.BoolVar(&q.warm, "warm", false, "copy the machines while they run, wait for their shutdown, and then send only what differs")
	fl.BoolVar(&q.shutdown, "shutdown", false, "with --warm, ask each guest to shut down once it is copied")
	addHAFlag(cmd, &q.ha, "as the flavor or the project has it")
	q.convert.add(cmd)
	cmd.MarkFlagsMutuallyExclusive("security-group", "no-port-security")
	f.completeFlags(cmd, map[string]string{"flavor": "FLAVOR", "network": "NETWORK", "security-group": "GROUP"})
	return cmd
}

// withMachines opens the source that is the first argument, and selects the machines that the others name.
func (q *importFlags) withMachines(cmd *cobra.Command, args []string, do func([]*vmimport.Machine) error) (err error) {
	var all []*vmimport.Machine
	switch scheme, rest, _ := strings.Cut(args[0], "://"); strings.ToLower(scheme) {
	case "https":
		var source *vsphere.Source
		if source, err = q.connectVSphere(cmd, args[0]); err != nil {
			return err
		}
		defer source.Close(cmd.Context())
		all, err = source.Machines(cmd.Context())
	case "openstack":
		var source *cloud
		if source, err = connectSource(cmd, rest, q.timeout); err != nil {
			return err
		}
		defer source.close()
		all, q.settings, err = source.describeServers(cmd.Context(), q.tempDir)
	default:
		if rest != "" {
			return usagef("a source cannot begin with %s://: see `%s --help`", scheme, cmd.CommandPath())
		}
		all, err = vmimport.ReadFile(cmd.Context(), args[0], q.diskDirs)
	}
	if err == nil {
		all, err = selectMachines(all, args[1:])
	}
	if err != nil {
		return err
	}
	for _, m := range all {
		if q.resetFirmware {
			m.ResetFirmware()
		}
	}
	return do(all)
}

func (q *importFlags) connectVSphere(cmd *cobra.Command, source string) (*vsphere.Source, error) {
	at, err := url.Parse(source)
	if err != nil || at.Host == "" {
		return nil, usagef("the source is not a valid URL") // The text may hold a password.
	}
	if _, has := at.User.Password(); has {
		return nil, usagef("other users can see a password in the URL: give --source-password-file, or type it when asked")
	}
	login := vsphere.Login{URL: at, User: cmp.Or(at.User.Username(), q.user), Thumbprint: q.thumbprint, Timeout: q.timeout, Wait: q.wait}
	var once sync.Once
	login.Waiting = func(cause error) {
		once.Do(func() {
			printLine(cmd.ErrOrStderr(), "The source is not answering (%v). Retrying for up to %v.", cause, q.wait)
		})
	}
	if login.User == "" {
		return nil, usagef("give the user in the URL, as in https://root@%s, or with --source-user", at.Host)
	}
	if q.passwordFile == "" && !hasTerminal(cmd) {
		return nil, usagef("there is no terminal to ask for the password: give --source-password-file")
	}
	if login.Password, err = readPassword(cmd, q.passwordFile, "Password of "+oneLine(login.User)+": "); err != nil {
		return nil, err
	}
	return vsphere.Connect(cmd.Context(), login)
}

func selectMachines(all []*vmimport.Machine, patterns []string) ([]*vmimport.Machine, error) {
	if len(patterns) == 0 && len(all) != 1 {
		return nil, usagef("the source has %d virtual machines: name some, or give '*' for all", len(all))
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
