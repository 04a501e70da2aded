package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/node"
)

func newClusterBackupCommand() *cobra.Command {
	var stale bool
	cmd := localCommand("backup FILE", "Back up the cluster state to a file", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		head, err := saveBackup(cmd.Context(), l, args[0], stale)
		if err != nil {
			return err
		}
		fmt.Fprintf(l.text, "Saved %s: cluster %s at index %d, %d nodes, %d servers. SHA-256 of the state: %s\n",
			args[0], head.ClusterID, head.Index, head.Nodes, head.Instances, head.Hash)
		return l.out.result(map[string]any{
			"file": args[0], "cluster_id": head.ClusterID, "index": head.Index, "nodes": head.Nodes, "instances": head.Instances,
			"hash": fmt.Sprint(head.Hash),
		})
	})
	cmd.Long = `Saves the cluster state to a file: users, networks, flavors, and the records of images, volumes and
servers. On any node, the backup includes every change acknowledged before the command started. It
does not include the contents of guest disks, volumes or images.

The file contains the cluster's secrets: the CA's private key, all password hashes and the keys of
encrypted volumes. Anyone with the CA key can join as a node and so become root on every host. The
file is created with mode 0600; keep it private.

To create a new cluster from the backup, run "kilonova node init --restore FILE".`
	cmd.Flags().BoolVar(&stale, "stale", false, "save this node's local state, which may be out of date; works without a quorum")
	return cmd
}

// saveBackup writes a backup as a whole, or leaves what was there. It is read back from the file before it gets its name.
func saveBackup(ctx context.Context, l *clusterClient, path string, stale bool) (head cluster.BackupHead, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), ".backup-*") // mode 0600
	if err != nil {
		return head, err
	}
	defer func() {
		f.Close()
		os.Remove(f.Name()) // it has its name, or is of no use
	}()
	if err := l.stream(ctx, clusterapi.DownloadState.Path, f, stale); err != nil {
		return head, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return head, err
	}
	if head, _, err = cluster.ReadBackup(f); err != nil {
		return head, err
	}
	if err := f.Sync(); err != nil {
		return head, err
	}
	return head, durable.Rename(f.Name(), path)
}

// stream copies what the node answers to a GET below /cluster/v1.
func (l *clusterClient) stream(ctx context.Context, path string, to io.Writer, stale bool) error {
	var headers []string
	if stale {
		headers = []string{client.ConsistencyHeader, "stale"}
	}
	res, err := l.Open(ctx, http.MethodGet, path, nil, headers...)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	_, err = io.Copy(to, res.Body)
	return err
}

func newConfirmRestoreCommand() *cobra.Command {
	var yes bool
	cmd := clusterCommand("confirm-restore", "Confirm that the cluster this one was restored from is shut down", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		if !yes {
			return errors.New("if the old cluster still runs its guests, they may run twice and corrupt their volumes: power off its nodes, then pass --yes")
		}
		if _, err := call(cmd.Context(), l, clusterapi.ConfirmRestore); err != nil {
			return err
		}
		fmt.Fprintln(l.text, "Scheduling is enabled again. Servers that use only shared or Ceph volumes are shelved: start each with `kilonova server unshelve`.")
		return l.out.result(map[string]any{"confirmed": true})
	})
	cmd.Long = `Confirms that no node of the cluster that this one was restored from still runs guests. Until you
confirm, no server is scheduled, whether old or new.

Afterwards, "kilonova server unshelve" starts servers that use only shared or Ceph volumes. Servers
whose data existed only on a node of the old cluster are in the ERROR state.`
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the old cluster's nodes are powered off or destroyed")
	return cmd
}

// restore makes the first node of a new cluster out of a backup.
func restore(w io.Writer, cfg node.Config, path string) (clouds string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	head, clouds, err := node.Restore(cfg, f)
	if err != nil {
		return "", fmt.Errorf("restore %s: %w", path, err)
	}
	fmt.Fprintf(w, `Created a new cluster from the backup of cluster %s taken at %s (%d servers).
The old nodes are not members: wipe their data directories and join them again.
No server is scheduled until you run:
  kilonova cluster confirm-restore --yes
`, head.ClusterID, head.Created.Std().Format("2006-01-02 15:04:05 MST"), head.Instances)
	return clouds, nil
}
