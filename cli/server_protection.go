package cli

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/usertext"
)

// addHAFlag adds --ha to a command that creates servers. ha stays nil unless the flag is given.
func addHAFlag(cmd *cobra.Command, ha **bool, otherwise string) {
	cmd.Flags().Var(optionalBool{ha}, "ha", "restart on another host if its own dies, with a replica of local disks (default: "+otherwise+")")
	cmd.Flags().Lookup("ha").NoOptDefVal = "true"
}

// addProtectionFlags adds the flags of "server set" that change a server's protection.
func addProtectionFlags(cmd *cobra.Command, change *clusterapi.ProtectionChange) {
	f := cmd.Flags()
	f.VarPF(optionalBool{&change.HA}, "ha", "", "restart on another host if its own dies, with a replica of local disks; --ha=false keeps the replica").NoOptDefVal = "true"
	f.VarPF(optionalBool{&change.Disposable}, "disposable", "", "mark the server as needing no protection, so that \"kilonova status\" reports no gaps for it").NoOptDefVal = "true"
}

// changeProtection sends the request of "server set --ha".
func (c *cloud) changeProtection(ctx context.Context, id string, change clusterapi.ProtectionChange) error {
	l, err := c.cluster()
	if err != nil {
		return err
	}
	p, err := callWith(ctx, l, clusterapi.ChangeProtection.At(id), change)
	if err == nil && change.HA != nil && !*change.HA && p.Replica != "off" {
		c.Note("The replica stays. To remove it, add --property kilonova:replicas=1.")
	}
	return err
}

// awaitProtection waits until a server that asks for HA would fail over.
func (c *cloud) awaitProtection(ctx context.Context, s servers.Server, limit time.Duration) error {
	l, err := c.cluster()
	if err != nil {
		return err
	}
	return c.Wait(ctx, "server "+s.Name, limit, func(ctx context.Context) (string, bool, error) {
		p, err := call(ctx, l, clusterapi.ShowProtection.At(s.ID))
		if err == nil && p.HA == "unprotected" && !p.Pending {
			err = fmt.Errorf("server %s exists and has HA turned on, but it cannot fail over: %s", oneLine(s.Name), p.Reason)
		}
		return "not protected yet", !p.Pending, err
	})
}

// setDefaultHA sends the request of "project set --ha".
func (c *cloud) setDefaultHA(ctx context.Context, project identityRecord, on bool) error {
	l, err := c.cluster()
	if err != nil {
		return err
	}
	got, err := callWith(ctx, l, clusterapi.ChangeProjectProtection.At(project.ID), clusterapi.ProjectProtection{HA: on})
	if err != nil {
		return err
	}
	if !on {
		c.out.say("New servers of project %s get HA only if they ask for it.", project.Name)
		return nil
	}
	c.out.say("New servers of project %s get HA.", project.Name)
	if n := got.WithoutHA; n > 0 {
		c.out.say("Its existing servers are not changed, and %d of them have no HA. Turn it on with `kilonova server set SERVER --ha`.", n)
	}
	return nil
}

// optionalBool is a boolean flag whose variable stays nil unless the flag is given.
type optionalBool struct{ to **bool }

func (optionalBool) Type() string { return "bool" }

func (optionalBool) IsBoolFlag() bool { return true }

func (b optionalBool) String() string { return strconv.FormatBool(*b.to != nil && **b.to) }

func (b optionalBool) Set(text string) error {
	on, err := usertext.Bool(text)
	*b.to = &on
	return err
}
