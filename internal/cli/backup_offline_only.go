package cli

import "github.com/spf13/cobra"

// newOfflineBackupCommand is the backup command without its online variants. The online list,
// restore and verify replace it: pass each to the attach method of its offline variant.
func newOfflineBackupCommand() *cobra.Command {
	base := func(use, short string) *cobra.Command {
		return clusterCommand(use, short, cobra.ArbitraryArgs, nil)
	}
	cmd := &cobra.Command{Use: "backup", Short: "Read backups", GroupID: "cloud"}
	for _, c := range []struct {
		online  *cobra.Command
		offline offlineCommand
	}{
		{base("list", "List backups"), offlineBackupList()},
		{base("restore BACKUP", "Restore a backup"), offlineBackupRestore()},
		{base("verify [BACKUP...]", "Verify backups"), offlineBackupVerify()},
	} {
		c.online.RunE = func(*cobra.Command, []string) error { return usagef("give --dir or --s3") }
		cmd.AddCommand(c.offline.attach(c.online))
	}
	return cmd
}
