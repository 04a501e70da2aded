package cli

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/usertext"
)

// backupChoice is how "kilonova backup restore" finds the backup of a server that is named in its place.
type backupChoice struct {
	server, before string
	limit          *time.Time // set by checkArgs, from before
	serverID       string     // set by find, unless the server was deleted
}

const chosenByClock = "was chosen by the clock, because no record shows that the server's disks descend from it"

func (c *backupChoice) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&c.server, "server", "", "restore the newest backup of this server, by name or ID")
	cmd.Flags().StringVar(&c.before, "before", "", "with --server: use only backups from before this local time, such as '2026-12-24 18:00'")
}

// checkArgs accepts either a backup or --server.
func (c *backupChoice) checkArgs(cmd *cobra.Command, args []string) error {
	switch {
	case c.server == "" && c.before != "":
		return usagef("--before needs --server")
	case c.server == "":
		return cobra.ExactArgs(1)(cmd, args)
	case len(args) > 0:
		return usagef("name either a backup or --server, not both")
	}
	var err error
	c.limit, err = readBefore(cmd.ErrOrStderr(), c.before, time.Now())
	return err
}

func (c *backupChoice) find(ctx context.Context, l *clusterClient, args []string) (clusterapi.Backup, error) {
	if c.server == "" {
		return l.findBackup(ctx, args[0])
	}
	route := clusterapi.ShowRestorePoint.At(c.server)
	if c.limit != nil {
		route = route.With("before", c.limit.Format(time.RFC3339Nano))
	}
	point, err := call(ctx, l, route)
	if err != nil {
		return clusterapi.Backup{}, err
	}
	c.serverID = point.ServerID
	printLine(l.text, "Using backup %s from %s.", point.BackupID, cell(point.Time))
	if point.ByClock {
		printLine(l.text, "It %s.", chosenByClock)
	}
	if id := point.AbandonedID; id != "" {
		printLine(l.text, "Backup %s is later, but the server has abandoned its data. Name it to restore it.", id)
	}
	return l.findBackup(ctx, point.BackupID)
}

// aim directs a restore at the server that was named, which may have taken the place of the saved one.
func (c *backupChoice) aim(req *clusterapi.NewRestore) {
	if req.Replace {
		req.Server = c.serverID
	}
	if req.TakePlace && req.LostServer == "" {
		req.LostServer = c.serverID
	}
}

// readBefore reads the value of --before, and says how. Lists print UTC, so a time that was copied without its "Z"
// may be hours off. It returns nil for an empty text.
func readBefore(notes io.Writer, text string, now time.Time) (*time.Time, error) {
	if text == "" {
		return nil, nil
	}
	t, _, err := usertext.Moment(text, now)
	if err != nil {
		return nil, usagef("--before %v", err)
	}
	local := ""
	if _, offset := t.In(now.Location()).Zone(); offset != 0 {
		local = ", which is " + t.In(now.Location()).Format(time.DateTime+" MST") + " on this machine"
	}
	printLine(notes, "Using only backups from before %s%s.", cell(t), local)
	if t.After(now) {
		printLine(notes, "Warning: that is %s in the future, so it leaves no backup out. Lists print UTC: end a time with Z to mean that.",
			t.Sub(now).Round(time.Second))
	}
	return &t, nil
}
