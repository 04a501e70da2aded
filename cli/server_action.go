package cli

import (
	"context"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
)

// serverAction does something to a server.
type serverAction = func(ctx context.Context, s *gophercloud.ServiceClient, id string) error

// newServerActionCommands makes the commands that need to be told nothing but which servers. Those whose status is empty end
// in more than one.
func newServerActionCommands(f *cloudFlags) []*cobra.Command {
	var all []*cobra.Command
	for _, a := range []struct {
		verb, short, becomes string
		act                  serverAction
	}{
		{"power-off", "Cut the power of servers, without a guest shutdown", "SHUTOFF", func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return actOn(ctx, s, id, attributes{"powerOff": nil})
		}},
		{"pause", "Pause servers, keeping their state in memory", "PAUSED", func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return servers.Pause(ctx, s, id).ExtractErr()
		}},
		{"unpause", "Unpause paused servers", "ACTIVE", func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return servers.Unpause(ctx, s, id).ExtractErr()
		}},
		{"suspend", "Suspend servers, saving their memory to disk", "SUSPENDED", func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return servers.Suspend(ctx, s, id).ExtractErr()
		}},
		{"resume", "Resume suspended servers", "ACTIVE", func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return servers.Resume(ctx, s, id).ExtractErr()
		}},
		{"shelve", "Shelve servers: save them as images and free their resources", "SHELVED_OFFLOADED", func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return servers.Shelve(ctx, s, id).ExtractErr()
		}},
		{"unrescue", "Boot rescued servers from their own disks again", "ACTIVE", func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return servers.Unrescue(ctx, s, id).ExtractErr()
		}},
		{"confirm", "Confirm the resize or migration of servers", "", func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return servers.ConfirmResize(ctx, s, id).ExtractErr()
		}},
		{"revert", "Revert the resize or migration of servers", "", func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return servers.RevertResize(ctx, s, id).ExtractErr()
		}},
	} {
		cmd := newServerPowerCommand(f, a.verb, a.short, a.becomes, a.act)
		if all = append(all, cmd); a.verb == "revert" {
			cmd.Long = revertHelp
		}
	}
	return append(all, newLockCommand(f, "lock", "Lock servers, so that nobody can delete or rebuild them and only administrators can change them", func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
		return servers.Lock(ctx, s, id).ExtractErr()
	}), newLockCommand(f, "unlock", "Unlock servers", func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
		return servers.Unlock(ctx, s, id).ExtractErr()
	}))
}

func newLockCommand(f *cloudFlags, verb, short string, act serverAction) *cobra.Command {
	cmd := f.command(verb+" SERVER...", short, cobra.MinimumNArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		return c.each(cmd.Context(), args, func(ctx context.Context, arg string) error {
			s, found, err := c.serverNamed(ctx, arg)
			if err != nil {
				return err
			}
			return c.out.done(doing(verb+" server "+arg, act(ctx, s, found.ID)), "Server %s is %sed.", found.Name, verb)
		})
	})
	return selectByTag(cmd, "")
}

// serverNamed finds a server, and the service that has it.
func (c *cloud) serverNamed(ctx context.Context, arg string) (*gophercloud.ServiceClient, servers.Server, error) {
	found, err := serverResource.find(ctx, c, arg)
	if err != nil {
		return nil, found, err
	}
	s, err := c.Compute().Client()
	return s, found, err
}

// serverActionOn does something to one server, and waits until it is done when w says so.
func (c *cloud) serverActionOn(ctx context.Context, arg, what, becomes string, w waitFlags, act serverAction) error {
	s, found, err := c.serverNamed(ctx, arg)
	if err != nil {
		return err
	}
	if w.check != nil {
		if err := w.check(found); err != nil {
			return err
		}
	}
	if err := c.started(what, found, act(ctx, s, found.ID)); err != nil || !w.wait {
		if err == nil && becomes == statusMoved {
			c.out.say(`It will then wait for "kilonova server confirm" or "kilonova server revert".`)
		}
		return err
	}
	if err := c.finish(ctx, s, found, becomes, w.limit); err != nil || what != "rebuild" {
		return c.awaitReplica(ctx, found, what, w.limit, err)
	}
	return client.ActionFailure(ctx, s, found, what) // The status does not show whether a recovery has taken its place.
}

// started says that an action on a server has begun, or returns why it has not.
func (c *cloud) started(what string, server servers.Server, err error) error {
	return c.out.done(doing(what+" server "+server.Name, err), "%s server %s.", startedActions[what], server.Name)
}

// finish waits as settle does, and tells what went wrong even when the server is as it was before.
func (c *cloud) finish(ctx context.Context, s *gophercloud.ServiceClient, server servers.Server, becomes string, limit time.Duration) error {
	now, err := c.Settle(ctx, server, becomes, limit)
	if err == nil {
		err = client.ActionFailure(ctx, s, server, "")
	}
	if err == nil && now.HypervisorHostname != "" && now.HypervisorHostname != server.HypervisorHostname {
		c.out.say("Server %s is now on %s.", now.Name, now.HypervisorHostname)
	}
	return err
}

// actOn asks for an action that the library has no options for.
func actOn(ctx context.Context, s *gophercloud.ServiceClient, id string, body map[string]any) error {
	_, err := s.Post(ctx, s.ServiceURL("servers", id, "action"), body, nil, &gophercloud.RequestOpts{OkCodes: []int{202}})
	return err
}

const revertHelp = `Reverts the resize or migration of servers. A server's own disks return to their state from before the
move, and its volumes keep their writes. A server with a replica keeps all its data, and only returns
to its former size and node.

A volume also returns to that state if its file at the destination is lost, its pool there has failed, or
that host is confirmed dead. That file is set aside for "kilonova volume recover".`
