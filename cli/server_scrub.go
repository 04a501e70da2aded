package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	scrubDaysUsage  = "days between two scrubs of a replicated server; 0 means only on request"
	scrubSpeedUsage = "speed limit of one node's reads for scrubs in MiB/s"
)

func newServerScrubCommand(f *cloudFlags) *cobra.Command {
	var wait waitFlags
	cmd := f.command("scrub SERVER", "Compare the copies of a server's disks now (administrators only)", cobra.ExactArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error { return c.scrub(cmd.Context(), args[0], wait) })
	cmd.Long = `Reads and compares all copies of a replicated server's disks, and repairs one that is unreadable or
outvoted. With --wait, it fails if the server's own disks are wrong or you have to choose a copy.`
	wait.add(cmd)
	return cmd
}

func (c *cloud) scrub(ctx context.Context, arg string, wait waitFlags) error {
	_, server, err := c.serverNamed(ctx, arg)
	if err != nil {
		return err
	}
	l, err := c.cluster()
	if err != nil {
		return err
	}
	var now clusterapi.Scrub
	before, err := call(ctx, l, clusterapi.ShowScrub.At(server.ID))
	if err == nil {
		_, err = call(ctx, l, clusterapi.RequestScrub.At(server.ID))
	}
	if err != nil {
		return doing("scrub server "+server.Name, err)
	}
	if c.out.say("Server %s is being scrubbed.", server.Name); !wait.wait {
		return nil
	}
	err = c.Wait(ctx, "the scrub of server "+server.Name, wait.limit, func(ctx context.Context) (_ string, _ bool, err error) {
		now, err = call(ctx, l, clusterapi.ShowScrub.At(server.ID))
		if now.Last != nil && (before.Last == nil || !now.Last.Ended.Equal(before.Last.Ended)) {
			return "finished", true, err
		}
		return scrubProgressText(&now), false, err
	})
	if err != nil {
		return err
	}
	if r := now.Last.Result; r == cluster.ScrubDiffers || r == cluster.ScrubDamaged {
		return fmt.Errorf("scrub server %s: %s", server.Name, lastScrubText(now.Last))
	}
	if c.out.json {
		return printJSON(c.out.to, now.Last)
	}
	printLine(c.out.to, "Result: %s.", lastScrubText(now.Last))
	return nil
}

// scrubOf describes the present and the last scrub of a server. It returns "" if there is neither, or the
// user is no administrator.
func (c *cloud) scrubOf(ctx context.Context, id string) (string, error) {
	l, err := c.cluster()
	if err != nil {
		return "", err
	}
	s, err := call(ctx, l, clusterapi.ShowScrub.At(id))
	if err = doing("get the scrub of server "+id, err); client.IsHidden(err) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	var parts []string
	if s.State != "idle" {
		parts = append(parts, scrubProgressText(&s))
	}
	if s.Last != nil {
		parts = append(parts, "last ended "+s.Last.Ended.UTC().Format(time.RFC3339)+", "+lastScrubText(s.Last))
	}
	return strings.Join(parts, "; "), nil
}

func scrubProgressText(s *clusterapi.Scrub) string {
	switch {
	case s.Error != "":
		return fmt.Sprintf("stalled at %d %%: %s", s.Percent, s.Error)
	case s.State == "running":
		return fmt.Sprintf("running, %d %%", s.Percent)
	}
	return s.State
}

func lastScrubText(s *clusterapi.LastScrub) string {
	switch s.Result {
	case cluster.ScrubClean:
		return fmt.Sprintf("%d copies are clean", s.Copies)
	case cluster.ScrubRepaired:
		return s.Note + ", and is rebuilt"
	}
	return s.Note + ` (see "kilonova server recover")`
}
