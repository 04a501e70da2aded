package cli

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/node"
)

// slowCheckNotice is longer than the timeouts of all checks but that of libvirt.
const slowCheckNotice = 15 * time.Second

var findingColumns = []column[node.Finding]{
	{"Check", "check", func(f node.Finding) any { return f.Check }},
	{"Result", "result", func(f node.Finding) any { return findingResult(f) }},
	{"Problem", "problem", func(f node.Finding) any { return f.Problem }},
}

func findingResult(f node.Finding) string {
	switch {
	case f.Problem == "":
		return "ok"
	case f.Required:
		return "failed"
	}
	return "warning"
}

func newNodeCheckCommand() *cobra.Command {
	var s settings
	cmd := &cobra.Command{
		Use:   "check [NODE-ADDRESS]",
		Short: "Tell what this host lacks to be a node",
		Long: `Checks this host's hypervisor, programs, bridges, ports and clock, and changes nothing. Give the
flags that you would give to "node init" or "node join", and the address of a node of the cluster
to check the connection to it. The command fails if the node could not work.`,
		Example: `  kilonova node check 192.0.2.11 --bind 192.0.2.12 --bridge lan=br0`,
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := newPrinter(cmd)
			if err != nil {
				return err
			}
			cfg, err := s.config(cmd)
			if err != nil {
				return err
			}
			cfg.Log = slog.New(slog.DiscardHandler)
			notice := time.AfterFunc(slowCheckNotice, func() {
				cmd.PrintErrln("Waiting for libvirt, which can take minutes to probe QEMU on a slow host.")
			})
			findings, failed := node.CheckHost(cmd.Context(), cfg, append(args, "")[0]), 0
			notice.Stop()
			for _, f := range findings {
				if f.Required && f.Problem != "" {
					failed++
				}
			}
			if err := printList(out, findingColumns, findings); err != nil || failed == 0 {
				return err
			}
			return fmt.Errorf("%d of %d checks have failed", failed, len(findings))
		},
	}
	s.addFlags(cmd)
	cmd.Flags().StringP("output", "o", asTable, outputUsage)
	return cmd
}
