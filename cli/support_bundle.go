package cli

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/supportbundle"
)

func newSupportBundleCommand() *cobra.Command {
	cmd := localCommand("support-bundle [FILE]", "Collect this host's logs and state for a diagnosis", cobra.MaximumNArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		dir, err := dataDir(cmd.Flags())
		if err != nil {
			return err
		}
		if _, err := os.ReadDir(dir); errors.Is(err, os.ErrPermission) {
			return fmt.Errorf("permission denied on %s: run this command as root", dir)
		}
		name := supportbundle.Name(time.Now())
		path := append(args, name+".tar.gz")[0]
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		err = supportbundle.Write(cmd.Context(), file, name, supportbundle.Config{DataDir: dir, Version: version, Socket: l.HTTP})
		if err = errors.Join(err, file.Close()); err != nil {
			return errors.Join(err, os.Remove(path))
		}
		printLine(l.text, "Saved %s. It has names and addresses, but no keys, passwords or guest data.", path)
		return l.out.result(map[string]any{"file": path})
	})
	cmd.Long = `Saves a tar.gz archive with the versions, the settings, the last known state of the cluster's nodes, recent
events, the latest verification, the journal of this boot and the last, the definitions and QEMU logs of this
host's guests, and its PCI devices, disks and links. Its missing.txt names what could not be read.

It needs neither a quorum nor a running node. Keys, tokens, user data, consoles and TPM state are never read,
and whatever looks like a password in a log is replaced.`
	return cmd
}
