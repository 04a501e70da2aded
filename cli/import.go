package cli

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/client/importer"
	"github.com/kilonova/kilonova/node"
	"github.com/kilonova/kilonova/virt/vmimport"
)

const importHelp = `SOURCE is one of:
  FILE                   an OVA, an OVF descriptor, a .vmx file or its folder, an XVA,
                         a Proxmox configuration file or a libvirt domain's XML
  https://USER@HOST      a vCenter or an ESXi host
  openstack://CLOUD      another OpenStack cloud, by its name in clouds.yaml

VM is a machine's name at the source, or a pattern such as 'web-*'. It may be left out if the source has only one.`

// importFlags are the flags of the commands that import machines.
type importFlags struct {
	importer.Options
	source       importer.Source
	passwordFile string

	networkMap, addresses, nicNames, properties []string
}

func newImportCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "import", Short: "Import virtual machines from VMware, Proxmox, XCP-ng, libvirt or OpenStack"}
	f.add(cmd)
	cmd.AddCommand(newImportListCommand(), newImportJobCommand(), newImportProjectCommand(f),
		newImportAction(f, "plan", "Show what an import would do, and what prevents it", importer.ToShow),
		newImportAction(f, "run", "Import virtual machines, or continue an interrupted import", importer.ToRun),
		newImportAction(f, "discard", "Delete the volumes and ports of unfinished imports", importer.ToDiscard))
	return cmd
}

func (q *importFlags) addSource(cmd *cobra.Command) {
	cmd.Long = cmd.Short + ".\n\n" + importHelp
	fl := cmd.Flags()
	fl.StringArrayVar(&q.source.DiskDirs, "disk-dir", nil, "further folder in which a descriptor's disks may be; may be given more than once")
	fl.StringVar(&q.source.User, "source-user", "", "user name for vSphere, if the URL has none")
	fl.StringVar(&q.passwordFile, "source-password-file", "", "file with the password for vSphere, or - for standard input (default: ask)")
	fl.StringVar(&q.source.Thumbprint, "thumbprint", "", "SHA-256 fingerprint of vSphere's certificate, if this machine does not trust its CA")
	fl.DurationVar(&q.source.Timeout, "source-timeout", importer.DefaultTimeout, "how long one request to vSphere or OpenStack may take")
	fl.DurationVar(&q.source.Wait, "source-wait", importer.DefaultWait, "how long to keep trying while vSphere is busy or silent")
}

var machineColumns = []column[*vmimport.Machine]{
	{"Name", "name", func(m *vmimport.Machine) any { return m.Name }},
	{"vCPUs", "vcpus", func(m *vmimport.Machine) any { return m.VCPUs }},
	{"RAM MiB", "ram_mib", func(m *vmimport.Machine) any { return m.MemoryMiB }},
	{"Disks", "disks", func(m *vmimport.Machine) any { return len(m.Disks) }},
	{"Disk GiB", "disk_gib", func(m *vmimport.Machine) any { return importer.GiB(m) }},
	{"NICs", "nics", func(m *vmimport.Machine) any { return len(m.NICs) }},
	{"Refused", "refused", func(m *vmimport.Machine) any { return strings.Join(m.Refusals, " ") }},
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
		all, err := importer.List(cmd.Context(), q.machines(cmd, args))
		if err != nil {
			return err
		}
		for _, m := range all {
			vmimport.Translate(m)
		}
		return printList(out, machineColumns, all)
	}
	q.addSource(cmd)
	return cmd
}

func newImportAction(f *cloudFlags, verb, short string, purpose importer.Purpose) *cobra.Command {
	q := &importFlags{Options: importer.Options{Purpose: purpose}}
	cmd := f.command(verb+" SOURCE [VM...]", short, cobra.MinimumNArgs(1), q.run)
	cmd.ValidArgsFunction = nil // The shell completes file names.
	q.addSource(cmd)
	fl := cmd.Flags()
	fl.StringVar(&q.Name, "name", "", "name of the server, if one machine is imported (default: its name at the source)")
	fl.StringVar(&q.source.TempDir, "temp-dir", importer.DefaultTempDir, "folder for a conversion, a snapshot of libvirt, or one disk at a time from another OpenStack cloud")
	if purpose == importer.ToDiscard {
		fl.BoolVar(&q.Warm, "warm", false, "remove the snapshot of a warm import even if its volumes are gone")
		return cmd
	}
	cmd.Example = `  kilonova import ` + verb + ` appliance.ova --network lan
  kilonova import ` + verb + ` https://root@esxi.example.org 'web-*' --network-map 'VM Network=lan'
  kilonova import ` + verb + ` /etc/pve/qemu-server/100.conf --ip BC:24:11:00:00:01=192.0.2.50`
	fl.StringVar(&q.Flavor, "flavor", "", "flavor, in place of each machine's own number of CPUs and memory")
	fl.StringVar(&q.VolumeType, "volume-type", "", "type of the volumes (default: local)")
	fl.StringVar(&q.Pool, "pool", "", "pool of the volumes (default: local)")
	cmd.MarkFlagsMutuallyExclusive("pool", "volume-type")
	fl.StringVar(&q.Network, "network", "", "network for NICs that --network-map does not cover (default: the one with the same name, or the only one)")
	fl.StringArrayVar(&q.networkMap, "network-map", nil, "SOURCE=NETWORK: the network for NICs on a network of the source; may be given more than once")
	fl.StringArrayVar(&q.addresses, "ip", nil, "MAC=ADDRESS: the fixed address of a NIC; may be given more than once")
	fl.StringArrayVar(&q.nicNames, "nic-name", nil, "MAC=NAME: the name that a NIC has in its guest, if the plan expects another; may be given more than once")
	fl.BoolVar(&q.NewMACs, "new-macs", false, "give the NICs new MAC addresses")
	fl.StringArrayVar(&q.SecurityGroups, "security-group", nil, "security group, by name or ID; may be given more than once (default: those at an OpenStack source, or the group named default)")
	fl.BoolVar(&q.NoPortSecurity, "no-port-security", false, "let the guests use any address, without security groups")
	fl.StringArrayVar(&q.properties, "property", nil, "property KEY=VALUE of the servers; may be given more than once")
	fl.StringVar(&q.DiskBus, "disk-bus", "", "bus of all disks: virtio, scsi (virtio-scsi), sata or ide (default: the closest to the source's)")
	fl.BoolVar(&q.NoStart, "no-start", false, "create the servers stopped")
	fl.BoolVar(&q.ResetFirmware, "reset-firmware", false, "leave the UEFI variables and the TPM state behind")
	fl.StringVar(&q.KeyName, "key-name", "", "key pair to offer to guests that run cloud-init")
	fl.BoolVar(&q.Warm, "warm", false, "copy the machines while they run, wait for their shutdown, and then send only what differs")
	fl.BoolVar(&q.Shutdown, "shutdown", false, "with --warm, ask each guest to shut down once it is copied")
	addHAFlag(cmd, &q.HA, "as the flavor or the project has it")
	fl.BoolVar(&q.Convert, "convert", false, "have virt-v2v adapt the copied guests to virtio devices")
	fl.StringArrayVar(&q.WindowsAddresses, "windows-ip", nil,
		"MAC=ADDRESS/LENGTH,GATEWAY[,DNS...]: a static address that --convert sets in Windows; may be given more than once")
	cmd.MarkFlagsMutuallyExclusive("convert", "disk-bus")
	cmd.MarkFlagsMutuallyExclusive("security-group", "no-port-security")
	f.completeFlags(cmd, map[string]string{"flavor": "FLAVOR", "network": "NETWORK", "security-group": "GROUP"})
	return cmd
}

// newImportJobCommand is the process in which a node runs an import.
func newImportJobCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "job", Short: "Run an import for the node that started this process", Args: cobra.NoArgs, Hidden: true}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		finder := func(login *client.Cloud) importer.Finder { return (&cloud{Cloud: login}).findForImport }
		return importer.RunJob(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout(), node.SocketPath, finder)
	}
	return cmd
}

func (q *importFlags) run(cmd *cobra.Command, c *cloud, args []string) error {
	var errs [4]error
	q.NetworkMap, errs[0] = flagPairs("network-map", q.networkMap)
	q.Addresses, errs[1] = flagPairs("ip", q.addresses)
	q.NICNames, errs[2] = flagPairs("nic-name", q.nicNames)
	q.Metadata, errs[3] = c.properties("server", q.properties)
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	q.Find = c.findForImport
	b, err := importer.Plan(cmd.Context(), c.Cloud, q.machines(cmd, args), q.Options)
	if err != nil {
		return err
	}
	defer b.Close()
	if q.Purpose == importer.ToDiscard {
		deleted, err := b.Discard(cmd.Context())
		return errors.Join(err, c.out.result(deleted))
	}
	all := b.Summaries()
	for _, s := range all {
		printLine(c.prose(), "%s:", s.Machine)
		if s.Imported != "" {
			printLine(c.prose(), "  %s", s.Imported)
		}
		printPlan(c.prose(), "  ", s.Decisions, s.Warnings, s.Refusals)
	}
	if q.Purpose == importer.ToShow {
		return errors.Join(b.Refused(), c.out.result(all))
	}
	all, err = b.Run(cmd.Context())
	return errors.Join(err, c.out.result(all))
}

// prose returns standard output, or standard error if the result is for a program.
func (c *cloud) prose() io.Writer {
	if c.out.json {
		return c.Notes
	}
	return c.out.to
}

func printPlan(to io.Writer, indent string, decisions, notes, refusals []string) {
	for i, lines := range [][]string{decisions, notes, refusals} {
		for _, line := range lines {
			printLine(to, "%s%s%s", indent, []string{"", "Note: ", "Refused: "}[i], line)
		}
	}
}

// findForImport is an importer.Finder.
func (c *cloud) findForImport(ctx context.Context, kind importer.Kind, arg string) (string, error) {
	switch kind {
	case importer.Flavor:
		found, err := flavorResource.find(ctx, c, arg)
		return found.ID, err
	case importer.Network:
		found, err := networkResource.find(ctx, c, arg)
		return found.ID, err
	}
	found, err := securityGroupResource.find(ctx, c, arg)
	return found.ID, err
}

// machines returns the source that is the first argument, with the machines that the others name.
func (q *importFlags) machines(cmd *cobra.Command, args []string) importer.Source {
	s := sourceAt(cmd, q.source, args[0])
	s.Machines = args[1:]
	s.Password = func(user string) (string, error) {
		if q.passwordFile == "" && !hasTerminal(cmd) {
			return "", usagef("there is no terminal to ask for the password: give --source-password-file")
		}
		return readPassword(cmd, q.passwordFile, "Password of "+oneLine(user)+": ")
	}
	return s
}

// sourceAt completes the flags of a source.
func sourceAt(cmd *cobra.Command, s importer.Source, location string) importer.Source {
	s.Location, s.Notes = location, cmd.ErrOrStderr()
	s.LogIn = func(name string) (*client.Cloud, error) {
		f := &cloudFlags{cloudName: name, second: true}
		creds, err := f.credentials(cmd)
		if err != nil {
			return nil, err
		}
		creds.Timeout = s.Timeout
		source, err := f.logIn(cmd, creds) // --project names the destination.
		if err != nil {
			return nil, err
		}
		return source.Cloud, nil
	}
	return s
}

// flagPairs reads the values of a flag such as "VM Network=lan".
func flagPairs(flag string, values []string) (map[string]string, error) {
	all := map[string]string{}
	for _, value := range values {
		i := strings.LastIndexByte(value, '=')
		if i < 0 || i == len(value)-1 {
			return nil, usagef("--%s %q needs two values with = between them", flag, value)
		}
		all[strings.TrimSpace(value[:i])] = strings.TrimSpace(value[i+1:])
	}
	return all, nil
}
