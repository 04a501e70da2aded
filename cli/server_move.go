package cli

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/instanceactions"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// statusMoved is the status of a server that was resized or migrated and waits for its user's word.
const statusMoved = "VERIFY_RESIZE"

func newResizeCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var q confirmation
	var size sizeFlags
	var live bool
	resize := func(cmd *cobra.Command, c *cloud, args []string) error {
		w := w // Several servers may be resized at once.
		if err := size.check(cmd); err != nil {
			return err
		}
		to, err := size.flavorRef(cmd.Context(), c)
		if err != nil {
			return err
		}
		if live {
			return c.resizeLive(cmd.Context(), args[0], to, w)
		}
		w.check = q.ifRunning(c, "Without --live, it is shut down for the resize. Continue?")
		return c.serverActionOn(cmd.Context(), args[0], "resize", statusMoved, w, func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return servers.Resize(ctx, s, id, servers.ResizeOpts{FlavorRef: to}).ExtractErr()
		})
	}
	cmd := f.command("resize SERVER", "Change the size of a server", cobra.ExactArgs(1), resize)
	cmd.Long = `Changes the flavor of a server, on the same node or another one. The server is shut down during the
resize. It then runs with the new flavor and waits for "kilonova server confirm" or
"kilonova server revert". Its old disk is kept until then, unless the server has a replica.

If the cluster allows custom sizes, --vcpus, --ram and --disk change single values. Without --flavor,
the server keeps its other values and its extra specs.

With --live, the server keeps running on its node and needs no confirmation. It can only grow. Its
guest agent brings the new vCPUs and memory online, and --wait warns if that was not confirmed.

--filter implies --wait.`
	cmd.Example = `  kilonova server resize web-1 --flavor large --wait && kilonova server confirm web-1
  kilonova server resize web-1 --ram 8G
  kilonova server resize web-1 --live --vcpus 4 --disk 80 --wait`
	size.add(f, cmd)
	q.add(cmd)
	cmd.Flags().BoolVar(&live, "live", false, "add vCPUs, memory and disk without a restart")
	w.add(cmd)
	return resizeSelected(&size, &w, resize).addTo(cmd)
}

// resizeLive grows a running server, and after waiting for that prints what is left to do in the guest.
func (c *cloud) resizeLive(ctx context.Context, arg, flavor string, w waitFlags) error {
	var warning func() string
	err := c.serverActionOn(ctx, arg, "resize", "ACTIVE", w, func(_ context.Context, s *gophercloud.ServiceClient, id string) error {
		body := map[string]any{"liveResize": map[string]any{"flavorRef": flavor}}
		res, err := s.Post(ctx, s.ServiceURL("servers", id, "action"), body, nil, &gophercloud.RequestOpts{OkCodes: []int{http.StatusAccepted}})
		warning = func() string {
			return client.ActionDetails(ctx, s, id, instanceactions.InstanceAction{RequestID: res.Header.Get("X-Openstack-Request-Id")})
		}
		return err
	})
	if err == nil && w.wait {
		if text := warning(); text != "" {
			c.Note("Warning: %s", text)
		}
	}
	return err
}

func newMigrateCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var q confirmation
	var host string
	var live bool
	migrate := func(cmd *cobra.Command, c *cloud, args []string) error {
		w := w // Several servers may be moved at once.
		becomes, what, body := statusMoved, "migrate", map[string]any{"migrate": map[string]any{}}
		to := any(nil)
		if host != "" {
			to, body = host, map[string]any{"migrate": map[string]any{"host": host}}
		}
		if live {
			becomes, what = "", "live-migrate"
			body = map[string]any{"os-migrateLive": map[string]any{"host": to, "block_migration": "auto"}}
		} else {
			w.check = func(s servers.Server) error {
				if s.Status == "ACTIVE" && c.out.forPeople() {
					c.out.say("Note: to move it without a shutdown, run: kilonova server migrate --live %s", args[0])
				}
				return q.ifRunning(c, "Without --live, it is shut down for the move. Continue?")(s)
			}
		}
		return c.serverActionOn(cmd.Context(), args[0], what, becomes, w, func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			return actOn(ctx, s, id, body)
		})
	}
	cmd := f.command("migrate SERVER", "Move a server to another node; it keeps running only with --live (administrators only)", cobra.ExactArgs(1), migrate)
	cmd.Long = `Moves a server to another node. Without --live, the server is shut down during the move and then
waits for "kilonova server confirm" or "kilonova server revert". With --live, it keeps running, its
local disks move with it, and no confirmation is needed. A replica goes to the destination first, so
that the server keeps one. --filter implies --wait.`
	cmd.Example = `  kilonova server migrate web-1 --live --wait
  kilonova server migrate web-1 --host node-3`
	cmd.Flags().BoolVar(&live, "live", false, "migrate without shutting the server down")
	cmd.Flags().StringVar(&host, "host", "", "destination node (default: chosen by the scheduler)")
	q.add(cmd)
	w.add(cmd)
	return migrateSelected(&host, &w, migrate).addTo(cmd)
}

func newUnshelveCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var zone, host string
	cmd := f.command("unshelve SERVER", "Restore a shelved server", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		where := map[string]any{}
		if zone != "" {
			where["availability_zone"] = zone
		}
		if host != "" {
			where["host"] = host
		}
		return c.serverActionOn(cmd.Context(), args[0], "unshelve", "ACTIVE", w, func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
			if s.Microversion = unshelveVersion; len(where) == 0 {
				return actOn(ctx, s, id, map[string]any{"unshelve": nil})
			}
			return actOn(ctx, s, id, map[string]any{"unshelve": where})
		})
	})
	cmd.Flags().StringVar(&zone, "availability-zone", "", "availability zone to run in")
	cmd.Flags().StringVar(&host, "host", "", "node to run on (administrators only)")
	w.add(cmd)
	return cmd
}

// unshelveVersion is the microversion in which a node can be named.
const unshelveVersion = "2.91"

// awaitReplica waits, after an action that has ended a move without the error err, until the server is protected again.
func (c *cloud) awaitReplica(ctx context.Context, s servers.Server, action string, limit time.Duration, err error) error {
	if err != nil || !slices.Contains([]string{"live-migrate", "confirm", "revert"}, action) {
		return err
	}
	l, err := c.cluster()
	if err != nil {
		return err
	}
	return c.Wait(ctx, "the protection of server "+s.Name, limit, func(ctx context.Context) (string, bool, error) {
		return l.replicaIsBack(ctx, s.ID)
	})
}

// replicaIsBack reports whether a server has all the protection that it will get by itself.
func (l *clusterClient) replicaIsBack(ctx context.Context, id string) (state string, done bool, err error) {
	p, err := call(ctx, l, clusterapi.ShowProtection.At(id))
	if client.IsHidden(err) || err == nil && !p.Recovering {
		return "", true, nil
	}
	return "being restored", false, err
}
