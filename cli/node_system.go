package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/hostsystem"
)

var hostSystemColumns = []column[clusterapi.HostSystem]{
	{"System", "os", func(s clusterapi.HostSystem) any { return s.OS }},
	{"Kernel", "kernel", func(s clusterapi.HostSystem) any { return s.Kernel }},
	{"Uptime", "uptime", func(s clusterapi.HostSystem) any {
		minutes := int(time.Since(s.BootedAt).Minutes())
		return fmt.Sprintf("%dd %dh %dm", minutes/(24*60), minutes/60%24, minutes%60)
	}},
	{"Needs a reboot", "reboot_reasons", func(s clusterapi.HostSystem) any {
		if len(s.RebootReasons) == 0 {
			return "no"
		}
		return "yes: " + strings.Join(s.RebootReasons, ", ")
	}},
	{"Servers on replaced code", "outdated_servers", func(s clusterapi.HostSystem) any { return s.Outdated.Servers }},
	{"Load balancers on replaced code", "outdated_load_balancers", func(s clusterapi.HostSystem) any { return s.Outdated.LoadBalancers }},
	{"Updates", "updates", func(s clusterapi.HostSystem) any {
		switch {
		case s.UpdatesError != "":
			return "unknown: " + s.UpdatesError
		case s.ListsFrom == nil:
			return "unknown: the host has no package lists; use --check"
		}
		return fmt.Sprintf("%d, by the package lists of %s", len(s.Updates), s.ListsFrom.Local().Format(time.DateOnly))
	}},
}

var hostUpdateColumns = []column[hostsystem.Update]{
	{"Package", "package", func(u hostsystem.Update) any { return u.Package }},
	{"Installed", "installed", func(u hostsystem.Update) any { return u.Installed }},
	{"Available", "available", func(u hostsystem.Update) any { return u.Available }},
	{"Security", "security", func(u hostsystem.Update) any { return u.Security }},
}

var hostLinkColumns = []column[hostsystem.Link]{
	{"Link", "name", func(l hostsystem.Link) any { return l.Name }},
	{"Kind", "kind", func(l hostsystem.Link) any { return l.Kind }},
	{"Up", "up", func(l hostsystem.Link) any { return l.Up }},
	{"Mbit/s", "speed_mbit", func(l hostsystem.Link) any { return l.SpeedMbit }},
	{"MTU", "mtu", func(l hostsystem.Link) any { return l.MTU }},
	{"Part of", "master", func(l hostsystem.Link) any { return l.Master }},
	{"MAC", "mac", func(l hostsystem.Link) any { return l.MAC }},
	{"Addresses", "addresses", func(l hostsystem.Link) any { return l.Addresses }},
}

func newNodeSystemCommand() *cobra.Command {
	var check bool
	cmd := clusterCommand("system NODE", "Show a host's kernel, uptime, pending updates and links", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) (err error) {
			var system clusterapi.HostSystem
			if check {
				system, err = call(cmd.Context(), l, clusterapi.CheckUpdates.At(args[0]))
			} else {
				system, err = call(cmd.Context(), l.orStale(cmd), clusterapi.ShowHostSystem.At(args[0]))
			}
			if err != nil {
				return err
			}
			return l.printSystem(system)
		})
	cmd.Long = `Shows a host's operating system. "kilonova node disks" and "kilonova node log" show its disks and its
log, and "kilonova cluster roll --install-updates" installs the updates.`
	cmd.Flags().BoolVar(&check, "check", false, "download the package lists first")
	return cmd
}

func (l *clusterClient) printSystem(s clusterapi.HostSystem) error {
	if l.out.json {
		return l.out.result(s)
	}
	err := printOne(l.out, hostSystemColumns, s)
	if err == nil && len(s.Updates) > 0 {
		printLine(l.text, "")
		err = printList(l.out, hostUpdateColumns, s.Updates)
	}
	if err != nil {
		return err
	}
	printLine(l.text, "")
	return printList(l.out, hostLinkColumns, s.Links)
}

func newNodeLogCommand() *cobra.Command {
	var lines int
	var kernel bool
	cmd := clusterCommand("log NODE", "Show the end of a host's log", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		res, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ShowHostLog.At(args[0]).With("lines", lines).With("kernel", kernel))
		if err != nil {
			return err
		}
		if l.out.json {
			return l.out.result(res)
		}
		for _, line := range res {
			printLine(l.text, "%s", oneLine(line))
		}
		return nil
	})
	cmd.Flags().IntVar(&lines, "lines", 200, "how many lines to show")
	cmd.Flags().BoolVar(&kernel, "kernel", false, "show the kernel's messages instead of those of Kilonova and libvirt")
	return cmd
}

func newNodeRebootCommand() *cobra.Command {
	var f rollFlags
	cmd := clusterCommand("reboot NODE", "Reboot one host without interrupting its servers", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			f.req.Kind, f.req.Node = "reboot", args[0]
			return f.start(cmd.Context(), l)
		})
	cmd.Long = `Moves a host's running servers away, reboots it, and brings them back. This is a roll of one host,
so "kilonova cluster roll status" shows its progress.`
	f.add(cmd)
	return cmd
}
