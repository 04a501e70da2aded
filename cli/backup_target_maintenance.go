package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// maintainTarget requests a verification or a garbage collection, and waits while busy holds.
func (w *backupWait) maintainTarget(cmd *cobra.Command, l *clusterClient, route clusterapi.Route[clusterapi.None, backupTarget], verb string, busy func(backupTarget) bool) (backupTarget, error) {
	t, err := call(cmd.Context(), l, route)
	if err != nil {
		return t, err
	}
	id := t.ID
	var faulty faultWatch
	err = w.until(cmd, "target "+t.Name, func(ctx context.Context) (_ workState, err error) {
		if t, err = call(ctx, l, clusterapi.ShowTarget.At(id)); err != nil || !busy(t) {
			return workState{done: true}, err
		}
		return workState{text: verb + "ing", percent: -1}, faulty.check(t)
	})
	if err != nil {
		return t, err
	}
	return t, targetResource.print(l, t)
}

func newTargetVerifyCommand() *cobra.Command {
	var w backupWait
	cmd := clusterCommand("verify TARGET", "Check all backups of a target", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		t, err := w.maintainTarget(cmd, l, clusterapi.VerifyTarget.At(args[0]), "verify", func(t backupTarget) bool { return t.Verifying })
		if err != nil || w.skip {
			return err
		}
		failed, err := backupResource.list(cmd.Context(), l, url.Values{"target": {t.ID}, "status": {"error"}})
		if err = cmp.Or(err, damageOf(failed)); t.VerifyFault != "" {
			err = errors.Join(err, fmt.Errorf("the verification failed: %s", t.VerifyFault))
		}
		return err
	})
	cmd.Long = "Read all backups of a target and check them. The command fails if one is damaged or cannot be read."
	return w.addFlags(cmd)
}

func newTargetCollectCommand() *cobra.Command {
	var w backupWait
	var now bool
	cmd := clusterCommand("collect TARGET", "Free the data that no backup uses", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		t, err := w.maintainTarget(cmd, l, clusterapi.CollectTarget.At(args[0]).With("now", now), "collect", func(t backupTarget) bool { return t.Collecting })
		if err == nil && !w.skip && t.CollectFault != "" {
			return fmt.Errorf("the garbage collection failed: %s", t.CollectFault)
		}
		return err
	})
	cmd.Long = `Run a garbage collection on a target. Backups and restores continue meanwhile. Data is deleted a
day after a collection first found it unused, unless you pass --now.`
	cmd.Flags().BoolVar(&now, "now", false, "delete unused data without waiting a day")
	return w.addFlags(cmd)
}
