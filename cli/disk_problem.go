package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// listCopies returns the copies of a server or a volume. They only add to what a command prints, so it
// returns false if the caller may not see them, or if the request fails.
func (c *cloud) listCopies(ctx context.Context, route copiesRoute) (got clusterapi.DiskCopies, ok bool) {
	l, err := c.cluster()
	if err == nil {
		got, err = call(ctx, l, route)
	}
	return got, err == nil
}

func withRecovery(problem, kind, id string) string {
	return fmt.Sprintf("%s; `kilonova %s recover %s` lists its copies", problem, kind, id)
}

// volumeProblem says why a volume's file is not good, and names the command that helps. It may return "".
func (c *cloud) volumeProblem(ctx context.Context, id string) string {
	if got, _ := c.listCopies(ctx, clusterapi.ListVolumeCopies.At(id)); got.Backup != nil {
		return withRecovery(got.Problem, "volume", id) + ", and backup " + got.Backup.BackupID + " has its latest saved data"
	} else if got.Problem != "" {
		return withRecovery(got.Problem, "volume", id)
	}
	return ""
}

// isWholeCopy reports whether a copy is another than the one in use, and has all disks of its server.
func isWholeCopy(c clusterapi.DiskCopy) bool {
	return c.ID != "primary" && c.State != "incomplete" && len(c.MissingVolumes) == 0
}

// serverProblem is volumeProblem for a server and its volumes. It names only commands that the server's
// state permits, in their order.
func (c *cloud) serverProblem(ctx context.Context, s servers.Server) string {
	got, listed := c.listCopies(ctx, clusterapi.ListCopies.At(s.ID))
	hasHost := !listed || s.LaunchedAt.IsZero() || slices.ContainsFunc(got.Copies, isPrimary)
	problem := c.diskProblem(ctx, s, got, listed)
	switch {
	case s.Status == statusDeleted && (problem != "" || s.VmState == "error"):
		return strings.TrimSuffix("`kilonova recycle-bin restore "+s.ID+"` must first take it out of the recycle bin; "+problem, "; ")
	case s.Status == statusMoved && problem != "" && s.Metadata[cluster.KeyReplicas] == "":
		return "`kilonova server revert " + s.ID + "` returns it to its disks from before the move; " + problem
	case s.Status != "ERROR":
		return problem
	case !hasHost:
		return strings.TrimPrefix(problem+"; "+withoutHost(s), "; ")
	case problem != "":
		return problem
	}
	retry := "it is in error; `kilonova server reboot --hard " + s.ID + "` tries to start it again"
	if !listed || len(got.Copies)+len(got.SetAside) > 1 {
		return retry + ", and an administrator can look for other copies of its disks with `kilonova server recover`"
	}
	return retry + ", and `kilonova server rebuild " + s.ID + "` erases its root disk and creates a new one"
}

// withoutHost names the commands that start a server whose host was removed.
func withoutHost(s servers.Server) string {
	restore := "`kilonova backup restore --server " + s.ID + " --replace` brings it back from a backup"
	if len(s.AttachedVolumes) == 0 {
		return "it has no host; " + restore
	}
	return "it has no host; `kilonova server evacuate " + s.ID + "` starts it if it has a good root volume, and " + restore
}

// diskProblem says what is wrong with a server's disks, whose copies are in got if they could be listed.
func (c *cloud) diskProblem(ctx context.Context, s servers.Server, got clusterapi.DiskCopies, listed bool) string {
	var problems []string
	for _, v := range s.AttachedVolumes {
		if !listed {
			break
		}
		if problem := c.volumeProblem(ctx, v.ID); problem != "" {
			if s.Status == "ERROR" && (s.Image["id"] != nil || v.ID != s.AttachedVolumes[0].ID) { // No volume can be detached in that state.
				problem += "; to run the server without it, stop the server and use `kilonova volume detach " + v.ID + " " + s.ID + "`"
			}
			problems = append(problems, "volume "+v.ID+": "+problem)
			break
		}
	}
	// The copies of a server may lack a volume that has copies of its own.
	hasCopy := slices.ContainsFunc(slices.Concat(got.Copies, got.SetAside), isWholeCopy)
	if got.Problem != "" && (hasCopy || len(problems) == 0 && slices.ContainsFunc(got.Copies, isPrimary)) {
		problems = slices.Insert(problems, 0, withRecovery(got.Problem, "server", s.ID))
	}
	return strings.Join(problems, "; ")
}

func isPrimary(c clusterapi.DiskCopy) bool { return c.ID == "primary" }

func newVolumeShowCommand(f *cloudFlags) *cobra.Command {
	r := volumeResource
	return r.command(f, "show VOLUME", "Show a volume, by name or ID", func(ctx context.Context, c *cloud, v volumes.Volume, _ []string) error {
		problem := c.volumeProblem(ctx, v.ID)
		columns := append(r.allColumns(), column[volumes.Volume]{"Problem", "problem", func(volumes.Volume) any { return problem }})
		return printOne(c.out, append(columns, notInPipes(c.out, r.unpiped...)...), v)
	})
}
