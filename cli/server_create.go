package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/keypairs"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
)

// serverRequest is what the flags of `server create` say.
type serverRequest struct {
	boot       bootFlags
	size       sizeFlags
	ports      []string
	networks   []string
	groups     []string
	keyName    string
	userData   string
	properties []string
	tags       []string
	zone, host string
	count      int
	noStart    bool
	floating   bool
	drivers    string
	ha         *bool
	wait       waitFlags
}

func newServerCreateCommand(f *cloudFlags) *cobra.Command {
	var q serverRequest
	cmd := f.command("create NAME", "Create a server", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		if err := q.size.checkNew(cmd, q.boot); err != nil {
			return err
		}
		q.wait.wait = q.wait.wait || q.floating && !cmd.Flags().Changed("no-wait")
		return c.createServers(cmd.Context(), args[0], q)
	})
	cmd.Long = `Creates a server. With --count, it creates several identical ones named NAME-1, NAME-2 and so on.

Its size is a flavor, or --vcpus, --ram and --disk if the cluster allows custom sizes. Together with
--flavor, those flags replace single values of the flavor.

The command returns as soon as the cluster has accepted the request. With --wait, it returns when
the server is running, and fails if the server cannot start. With --ha, it also waits until the server
would fail over.

With --floating-ip, each server gets an external address, or none is created. The command waits, and prints how to log in.
Without --network, the server then joins the project's network that has a router, which is created if there
is none. The command opens no port: it says if the security groups do not admit SSH.`
	cmd.Example = `  kilonova server create --image debian-12 --flavor small --network lan --key-name me --wait web-1
  kilonova server create --image debian-12 --flavor small --key-name me --floating-ip --add-volume 10G web-2
  kilonova server create --image debian-12 --vcpus 4 --ram 6G --disk 50G files
  kilonova server create --image debian-12 --flavor small --network lan --user-data cloud-init.yaml --count 3 web
  kilonova server create --image debian-12 --boot-from-volume 20 --volume-type shared --flavor small --ha db`
	fl := cmd.Flags()
	q.boot.add(f, cmd)
	q.size.add(f, cmd)
	fl.StringArrayVar(&q.networks, "network", nil, "network, by name or ID, or none; may be given more than once (default: the only network, or a new one)")
	fl.StringArrayVar(&q.ports, "port", nil, "existing port, by name or ID; may be given more than once")
	fl.StringArrayVar(&q.groups, "security-group", nil, "security group, by name or ID; may be given more than once (default: the group named default)")
	fl.StringVar(&q.keyName, "key-name", "", "key pair to install in the guest")
	fl.StringVar(&q.userData, "user-data", "", "file with user data for cloud-init")
	fl.StringArrayVar(&q.properties, "property", nil, "property KEY=VALUE of the server; may be given more than once")
	fl.StringArrayVar(&q.tags, "tag", nil, "tag; may be given more than once")
	fl.StringVar(&q.zone, "availability-zone", "", "availability zone to run in")
	fl.StringVar(&q.host, "host", "", "node to run on (administrators only)")
	fl.IntVar(&q.count, "count", 1, "number of servers to create")
	fl.BoolVar(&q.floating, "floating-ip", false, "give the server a new floating IP, and print how to log in")
	fl.StringVar(&q.drivers, "drivers", "", "ISO image for a second CD-ROM drive, such as virtio-win, by name or ID")
	fl.BoolVar(&q.noStart, "no-start", false, "create the server stopped")
	addHAFlag(cmd, &q.ha, "as the flavor or the project has it")
	q.wait.add(cmd)
	f.completeFlags(cmd, map[string]string{"port": "PORT", "network": "NETWORK", "key-name": "KEYPAIR", "security-group": "GROUP", "drivers": "IMAGE"})
	return cmd
}

// required marks flags that must be given.
func required(cmd *cobra.Command, flags ...string) {
	for _, name := range flags {
		_ = cmd.MarkFlagRequired(name) // it fails only for a flag that does not exist
	}
}

func (c *cloud) createServers(ctx context.Context, name string, q serverRequest) error {
	opts, err := c.serverOptions(ctx, name, &q)
	if err != nil {
		return err
	}
	if q.drivers != "" {
		image, err := imageResource.find(ctx, c, q.drivers)
		if q.drivers = image.ID; err != nil {
			return err
		}
	}
	s, err := c.Compute().Client()
	if err != nil {
		return err
	}
	list, err := c.startServers(ctx, s, opts, q)
	if err != nil {
		return err
	}
	for _, made := range list {
		c.out.say("Creating server %s.", made.Name)
	}
	var failed error
	if q.wait.wait {
		var errs []error
		becomes := "ACTIVE"
		if q.noStart {
			becomes = "SHUTOFF"
		}
		for i := range list {
			var err error
			if list[i], err = c.Settle(ctx, list[i], becomes, q.wait.limit); err == nil && q.floating {
				err = c.sayHowToLogIn(ctx, list[i], loginUser(q.boot.imageProperties))
			}
			if err == nil && q.ha != nil && *q.ha {
				err = c.awaitProtection(ctx, list[i], q.wait.limit)
			}
			errs = append(errs, err)
		}
		failed = errors.Join(errs...)
	}
	if len(list) == 1 {
		return errors.Join(failed, c.showServer(ctx, list[0]))
	}
	rows, err := c.rows(ctx, list...)
	if err != nil {
		return errors.Join(failed, err)
	}
	return errors.Join(failed, printList(c.out, serverColumns(false), rows))
}

// startServers asks for the servers, and gives them as they are at once.
func (c *cloud) startServers(ctx context.Context, s *gophercloud.ServiceClient, opts servers.CreateOpts, q serverRequest) ([]servers.Server, error) {
	request := keypairs.CreateOptsExt{CreateOptsBuilder: opts, KeyName: q.keyName}
	if q.noStart {
		request.CreateOptsBuilder = withServerFlag{opts, "kilonova:stopped", true}
	}
	if q.floating {
		request.CreateOptsBuilder = withServerFlag{request.CreateOptsBuilder, "kilonova:floating_ip", true}
	}
	if q.drivers != "" {
		request.CreateOptsBuilder = withServerFlag{request.CreateOptsBuilder, "kilonova:drivers", q.drivers}
	}
	if q.ha != nil {
		request.CreateOptsBuilder = withServerFlag{request.CreateOptsBuilder, cluster.KeyHA, *q.ha}
	}
	if q.boot.template != "" {
		request.CreateOptsBuilder = fromTemplate{request.CreateOptsBuilder, q.boot.template}
	}
	var hints servers.SchedulerHintOptsBuilder
	if q.boot.pool != "" {
		hints = servers.SchedulerHintOpts{AdditionalProperties: map[string]any{cluster.KeyPool: q.boot.pool}}
	}
	if opts.Max > 1 {
		res := servers.Create(ctx, s, withServerFlag{request, "return_reservation_id", true}, hints)
		if res.Err != nil {
			return nil, doing("create servers "+opts.Name, res.Err)
		}
		body, _ := res.Body.(map[string]any)
		id, _ := body["reservation_id"].(string)
		if id == "" {
			return nil, fmt.Errorf("create servers %s: the servers were created, but the response has no reservation ID: see `kilonova server list`", opts.Name)
		}
		return serverResource.list(ctx, c, url.Values{"reservation_id": {id}, "sort_key": {"display_name"}, "sort_dir": {"asc"}})
	}
	made, err := servers.Create(ctx, s, request, hints).Extract()
	if err != nil {
		return nil, doing("create server "+opts.Name, err)
	}
	now, err := servers.Get(ctx, s, made.ID).Extract()
	if err != nil {
		return nil, doing("show newly created server "+made.ID, err)
	}
	return []servers.Server{*now}, nil
}

// withServerFlag sets a field of the request that the library does not know.
type withServerFlag struct {
	servers.CreateOptsBuilder
	name  string
	value any
}

// ToServerCreateMap implements servers.CreateOptsBuilder.
func (r withServerFlag) ToServerCreateMap() (map[string]any, error) {
	body, err := r.CreateOptsBuilder.ToServerCreateMap()
	if err != nil {
		return nil, err
	}
	if server, ok := body["server"].(map[string]any); ok {
		server[r.name] = r.value
	}
	return body, nil
}

// serverOptions finds what the flags name.
func (c *cloud) serverOptions(ctx context.Context, name string, q *serverRequest) (servers.CreateOpts, error) {
	opts := servers.CreateOpts{Name: name, AvailabilityZone: q.zone, HypervisorHostname: q.host, SecurityGroups: q.groups, Tags: q.tags}
	var err error
	if q.count < 1 {
		return opts, usagef("--count %d is less than 1", q.count)
	}
	if q.count > 1 {
		opts.Min, opts.Max = q.count, q.count
	}
	if opts.Metadata, err = c.properties("server", q.properties); err != nil {
		return opts, err
	}
	if q.userData != "" {
		if opts.UserData, err = readUserData(q.userData, c.Notes); err != nil {
			return opts, err
		}
	}
	if err := q.boot.apply(ctx, c, &opts); err != nil {
		return opts, err
	}
	if q.size != (sizeFlags{}) {
		if opts.FlavorRef, err = q.size.flavorRef(ctx, c); err != nil {
			return opts, err
		}
	}
	if q.boot.template == "" || len(q.networks)+len(q.ports) > 0 {
		opts.Networks, err = c.nics(ctx, q.networks, q.ports)
	}
	return opts, err
}

// nics are the networks of a server, as its create names them. None at all leaves the choice to the cloud.
func (c *cloud) nics(ctx context.Context, names, ports []string) (any, error) {
	if len(names)+len(ports) == 0 {
		return "auto", nil
	}
	if len(names) == 1 && (names[0] == "none" || names[0] == "auto") {
		if len(ports) > 0 {
			return nil, usagef("--network %s cannot be used with --port", names[0])
		}
		return names[0], nil
	}
	var out []servers.Network
	for _, name := range names {
		n, err := networkResource.find(ctx, c, name)
		if err != nil {
			return nil, err
		}
		out = append(out, servers.Network{UUID: n.ID})
	}
	for _, name := range ports {
		p, err := portResource.find(ctx, c, name)
		if err != nil {
			return nil, err
		}
		out = append(out, servers.Network{Port: p.ID})
	}
	return out, nil
}
