package cli

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// serverChange is what the flags of `server set` say, apart from the name and the description.
type serverChange struct {
	properties          propertyChange
	tags                tagChange
	addGroups, noGroups []string
	state               string
	protection          clusterapi.ProtectionChange
	limitArgs           []string
	limits              clusterapi.ServerLimits
}

// serverRequestStep is one request of `server set`. Its path is relative to the server.
type serverRequestStep struct {
	what, method, path string
	body               any

	done func(servers.Server) bool // reports whether a server needs no request; may be nil
}

func (q *serverChange) steps(c *cloud, fields attributes) ([]serverRequestStep, error) {
	var steps []serverRequestStep
	properties, err := q.properties.read(c, "server")
	if err == nil {
		err = q.tags.check()
	}
	if err != nil {
		return nil, err
	}
	if state := strings.ToLower(q.state); state == "active" || state == "error" {
		steps = append(steps, serverRequestStep{"set the state", http.MethodPost, "/action", attributes{"os-resetState": attributes{"state": state}}, nil})
	} else if state != "" {
		return nil, usagef("--state %q is not active or error", q.state)
	}
	if len(properties) > 0 {
		steps = append(steps, serverRequestStep{"set the properties", http.MethodPost, "/metadata", attributes{"metadata": properties}, hasProperties(properties)})
	}
	for _, key := range q.properties.remove {
		steps = append(steps, serverRequestStep{"remove the property " + key, http.MethodDelete, "/metadata/" + url.PathEscape(key) + explicit, nil, lacksProperty(key)})
	}
	for _, tag := range q.tags.set {
		steps = append(steps, serverRequestStep{"add the tag " + tag, http.MethodPut, "/tags/" + url.PathEscape(tag), nil, hasTag(tag, true)})
	}
	for _, tag := range q.tags.remove {
		steps = append(steps, serverRequestStep{"remove the tag " + tag, http.MethodDelete, "/tags/" + url.PathEscape(tag) + explicit, nil, hasTag(tag, false)})
	}
	for _, name := range q.addGroups {
		steps = append(steps, serverRequestStep{"add the security group " + name, http.MethodPost, "/action", attributes{"addSecurityGroup": attributes{"name": name}}, nil})
	}
	for _, name := range q.noGroups {
		steps = append(steps, serverRequestStep{"remove the security group " + name, http.MethodPost, "/action", attributes{"removeSecurityGroup": attributes{"name": name}}, lacksGroup(name)})
	}
	// The name changes last, so that the same command can be repeated after a failure.
	if len(fields) > 0 {
		steps = append(steps, serverRequestStep{"set the name or description", http.MethodPut, "", attributes{"server": fields}, nil})
	}
	return steps, nil
}

// read checks the flags, and returns the requests besides those for the protection and the limits.
func (q *serverChange) read(cmd *cobra.Command, c *cloud) (steps []serverRequestStep, err error) {
	if err := q.readPowerFlags(cmd); err != nil {
		return nil, err
	}
	if q.limits, err = readLimits(q.limitArgs); err != nil {
		return nil, err
	}
	steps, err = q.steps(c, givenTexts(cmd, "name", "description"))
	if err == nil && len(steps)+len(q.limits) == 0 && q.protection == (clusterapi.ProtectionChange{}) {
		err = nothingToChange(cmd)
	}
	return steps, err
}

// apply changes one server.
func (q *serverChange) apply(ctx context.Context, c *cloud, server servers.Server, steps []serverRequestStep, w waitFlags) error {
	var done []string
	failed := func(err error) error {
		for _, what := range done {
			c.Note("Done before the error: %s.", what)
		}
		return err
	}
	if len(q.limits) > 0 {
		if err := c.changeLimits(ctx, server, q.limits); err != nil {
			return err
		}
		done = append(done, "change the limits")
	}
	protects := q.protection != clusterapi.ProtectionChange{}
	if protects {
		if err := c.changeProtection(ctx, server.ID, q.protection); err != nil {
			return failed(err)
		}
		done = append(done, "change the protection")
	}
	for _, step := range steps {
		if err := c.Compute().Call(ctx, step.method, "servers/"+server.ID+step.path, step.body, "", nil); err != nil {
			return failed(doing("server "+server.Name+": "+step.what, err))
		}
		done = append(done, step.what)
	}
	if w.wait && protects {
		return c.awaitProtection(ctx, server, w.limit)
	}
	return nil
}

func newServerSetCommand(f *cloudFlags) *cobra.Command {
	var q serverChange
	var w waitFlags
	cmd := f.command("set SERVER", "Change the name, HA, tags, properties, limits or security groups of a server", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		ctx := cmd.Context()
		steps, err := q.read(cmd, c)
		if err != nil {
			return err
		}
		server, err := serverResource.find(ctx, c, args[0])
		if err != nil {
			return err
		}
		if err := q.apply(ctx, c, server, steps, w); err != nil {
			return err
		}
		if server, err = serverResource.find(ctx, c, server.ID); err != nil {
			return err
		}
		c.out.say("Changed server %s.", server.Name)
		return c.showServer(ctx, server)
	})
	cmd.Example = `  kilonova server set web-1 --name shop-1 --description "front end"
  kilonova server set web-1 --ha --tag web --add-security-group web
  kilonova server set db-1 --start-order 2 --shutdown-timeout 10m --on-shutdown-timeout fail
  kilonova server set db-1 --limit disk_write_iops_sec=off
  kilonova server set --filter 'name=web-*' --ha`
	fl := cmd.Flags()
	fl.String("name", "", "new name")
	fl.String("description", "", "description of the server")
	fl.StringArrayVar(&q.addGroups, "add-security-group", nil, "security group to add to all ports; may be given more than once")
	fl.StringArrayVar(&q.noGroups, "remove-security-group", nil, "security group to remove from all ports; may be given more than once")
	fl.StringVar(&q.state, "state", "", "reset the recorded state to active or error (administrators only)")
	fl.StringArrayVar(&q.limitArgs, "limit", nil, limitUsage)
	q.properties.add(cmd)
	q.tags.add(cmd)
	w.add(cmd)
	addPowerFlags(cmd)
	addProtectionFlags(cmd, &q.protection)
	choices(cmd, "state", "active", "error")
	f.completeFlags(cmd, map[string]string{"add-security-group": "GROUP", "remove-security-group": "GROUP"})
	return setSelected(&q, &w).addTo(cmd)
}

func newEvacuateCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var erase bool
	cmd := f.command("evacuate SERVER...", "Start the servers of a dead host on other nodes (administrators only)", cobra.MinimumNArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			body, action := attributes{"evacuate": givenTexts(cmd, "host")}, "/action?keep_disks=true"
			if erase {
				action = "/action"
			}
			return c.each(cmd.Context(), args, func(ctx context.Context, arg string) error {
				return c.serverActionOn(ctx, arg, "evacuate", "", w, func(ctx context.Context, _ *gophercloud.ServiceClient, id string) error {
					return c.Compute().Call(ctx, http.MethodPost, "servers/"+id+action, body, "", nil)
				})
			})
		})
	cmd.Long = `Starts servers on other nodes because their host is down. A server keeps its ID, its addresses and
its shared and Ceph volumes, and starts from its current replica if it has one. If an outdated replica
survives, the evacuation is refused: use "kilonova server recover".

A server whose local disks are only on the dead host is evacuated only if it is disposable, or with
--erase-disks. To keep its data, repair the host, or restore its backup with "kilonova node replace".

Power the host off first, and confirm that with "kilonova node confirm-dead". Until then, a server
that may still run there is not evacuated.`
	cmd.Flags().BoolVar(&erase, "erase-disks", false, "recreate local disks from the image; the former disks and their last backup are kept")
	cmd.Flags().String("host", "", "destination node (default: chosen by the scheduler)")
	w.add(cmd)
	return cmd
}
