package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// statusRows is how many servers fit on one screen below the checks.
const statusRows = 10

// errProblems gives "status" its exit status.
var errProblems = errors.New("there are problems: see above")

func newStatusCommand() *cobra.Command {
	var all bool
	cmd := clusterCommand("status", "Show what a failure would cost, and which protection is missing", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		query, limit := projectQuery(cmd), statusRows
		if all || l.out.json {
			limit = math.MaxInt32
		}
		query.Set("limit", strconv.Itoa(limit))
		status, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ShowStatus.WithQuery(query))
		if err != nil {
			return err
		}
		if l.out.json {
			err = l.out.result(status)
		} else {
			err = printStatus(l.text, &status, time.Now())
		}
		if err == nil && !status.OK {
			err = errProblems
		}
		return err
	})
	cmd.Long = `Shows what would be lost with a host, a zone or the whole cluster, each gap in the protection with its
cure, and the least protected servers and detached volumes. A server is as protected as its least
protected disk. Administrators see the cluster, and others their project.

A gap is protection that is not set up. A problem is something that has failed, such as a backup, or
a cluster state without a backup. The exit status is 1 if there is a problem.

"kilonova server set SERVER --disposable" marks a server that needs no protection, and the property
kilonova:disposable=true a volume.`
	cmd.Example = `  kilonova status
  kilonova status --project shop --all`
	cmd.Flags().BoolVar(&all, "all", false, "list every server and detached volume")
	cmd.Flags().String("project", "", "show only this project, by name or ID")
	return cmd
}

func printStatus(to io.Writer, s *clusterapi.Status, now time.Time) error {
	if s.HostLoss != "" {
		printLine(to, "If their host is lost:  %s", s.HostLoss)
	}
	printZoneLosses(to, s.Zones)
	if s.HostLoss != "" {
		printLine(to, "If the cluster is lost: %s", s.ClusterLoss)
	}
	if s.HostLoss != "" || len(s.Zones) > 0 {
		fmt.Fprintln(to)
	}
	err := table(to, "LEVEL\tSUBJECT\tFINDING", func(w io.Writer) {
		for i, c := range s.Checks {
			printRow(w, c.Level, c.Name, c.Text)
			if last := i+1 == len(s.Checks) || s.Checks[i+1].Cure != c.Cure; last && c.Cure != "" {
				printRow(w, "", "", "-> "+c.Cure)
			}
		}
	})
	if err == nil && s.Total > 0 {
		err = printServerStatus(to, s, now)
	}
	if err == nil && s.VolumeTotal > 0 {
		err = printVolumeStatus(to, s, now)
	}
	if more := s.Total + s.VolumeTotal - len(s.Servers) - len(s.Volumes); more > 0 {
		printLine(to, "%d more: see `kilonova status --all`.", more)
	}
	return err
}

func printZoneLosses(to io.Writer, zones []clusterapi.ZoneStatus) {
	for _, z := range zones {
		printLine(to, "%-23s %s", "If zone "+z.Name+" is lost:", z.Loss)
	}
}

func printServerStatus(to io.Writer, s *clusterapi.Status, now time.Time) error {
	fmt.Fprintln(to)
	return table(to, "SERVER\tPROJECT\tFAILOVER\tLAST BACKUP\tOFF-SITE COPY\tRESTORE TEST\tLEVEL", func(w io.Writer) {
		for _, x := range s.Servers {
			test, last := timeAgo(x.LastTest, now), timeAgo(x.LastBackup, now)
			if x.LastTest != nil && !x.TestPassed {
				test = "failed " + test
			}
			if x.ClusterLoss.Outcome == "partial" {
				last = "lacks a disk"
			}
			printRow(w, x.Name, x.Project.Name, x.Failover, last, timeAgo(x.OffSiteCopy, now), test, shownLevel(x.Level, x.Disposable))
		}
	})
}

func printVolumeStatus(to io.Writer, s *clusterapi.Status, now time.Time) error {
	fmt.Fprintln(to)
	return table(to, "DETACHED VOLUME\tPROJECT\tWITHOUT ITS HOST\tLAST BACKUP\tOFF-SITE COPY\tLEVEL", func(w io.Writer) {
		for _, x := range s.Volumes {
			printRow(w, cmp.Or(x.Name, x.ID), x.Project.Name, x.HostLoss.Outcome, timeAgo(x.LastBackup, now), timeAgo(x.OffSiteCopy, now), shownLevel(x.Level, x.Disposable))
		}
	})
}

func shownLevel(level string, disposable bool) string {
	if disposable && level == "ok" {
		return "disposable"
	}
	return level
}

// timeAgo says roughly how long ago something was.
func timeAgo(t *time.Time, now time.Time) string {
	if t == nil {
		return "none"
	}
	switch age := now.Sub(*t); {
	case age >= 48*time.Hour:
		return fmt.Sprintf("%d days ago", age/(24*time.Hour))
	case age >= 2*time.Hour:
		return fmt.Sprintf("%d h ago", age/time.Hour)
	default:
		return fmt.Sprintf("%d min ago", max(0, age/time.Minute))
	}
}
