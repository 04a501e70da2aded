package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
)

// dimensions are the kinds of records of which a generated cloud can have more.
var dimensions = []string{"servers", "projects", "volumes", "ports", "rules", "backups", "events"}

// cloudSize is the number of records in each dimension.
type cloudSize map[string]int

var smallCloud = cloudSize{"servers": 300, "projects": 100, "volumes": 300, "ports": 300, "rules": 200, "backups": 100, "events": 1000}

const (
	sweepGrowth   = 10
	sweepProject  = "shop"
	savedServers  = 50 // have the backups
	rulesPerGroup = 20
)

// grown returns the size with ten times the records in some dimensions.
func (s cloudSize) grown(names ...string) (cloudSize, error) {
	out := maps.Clone(s)
	for _, name := range names {
		if out[name] *= sweepGrowth; out[name] == 0 {
			return nil, fmt.Errorf("there is no dimension %q: choose among %s", name, strings.Join(dimensions, ", "))
		}
	}
	return out, nil
}

// sweepCloud is a cluster whose records were generated from a seed. Most are in one project.
type sweepCloud struct {
	*testCluster
	options options
	user    *nodeClient       // is logged in to that project
	vars    map[string]string // of the script
	second  *sweepCloud       // the site of its standby, once the script has needed it
	counter int
}

func newEmptyCloud(ctx context.Context, o options) (*sweepCloud, error) {
	hooks, err := os.MkdirTemp(o.dir, "kilonova-hooks-")
	if err != nil {
		return nil, err
	}
	o.loopback = ""
	t, err := newTestCluster(ctx, o, "--hooks-dir", hooks)
	if err != nil {
		return nil, errors.Join(err, os.Remove(hooks))
	}
	c := &sweepCloud{testCluster: t, options: o, user: t.admin, vars: map[string]string{"dir": t.dir, "hooks": hooks}}
	if _, err = t.prepareResources(ctx); err == nil {
		err = os.WriteFile(filepath.Join(hooks, "upgrade"), []byte("#!/bin/sh\n"), 0o700)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func newSweepCloud(ctx context.Context, o options, size cloudSize) (*sweepCloud, error) {
	c, err := newEmptyCloud(ctx, o)
	if err != nil {
		return nil, err
	}
	if err := c.generate(ctx, size); err != nil {
		err = c.WithLogs(err)
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *sweepCloud) close() {
	if c.second != nil {
		c.second.close()
	}
	c.user.close()
	c.testCluster.close()
	_ = os.RemoveAll(c.vars["hooks"]) // It is in the temporary directory.
}

func (c *sweepCloud) generate(ctx context.Context, size cloudSize) (err error) {
	if c.user, err = c.newProject(ctx, sweepProject); err != nil {
		c.user = c.admin
		return err
	}
	maps.Copy(c.vars, map[string]string{"project": c.user.where, "user": c.user.user, "image": c.resources.image,
		"flavor": c.resources.flavor, "network": c.resources.network, "node": c.Nodes[1].Name})
	if err := c.runBlock(ctx, sweepScript().block("project")); err != nil {
		return err
	}
	load := newLoad(c.user, c.urls()[:1])
	defer load.close()
	groups := make([]string, size["rules"]/rulesPerGroup)
	for i := range groups {
		var made struct {
			Group struct{ ID string } `json:"security_group"`
		}
		if err := c.user.post(ctx, "/network/v2.0/security-groups", wrap("security_group", object{"name": fmt.Sprint("group-", i)}), &made); err != nil {
			return err
		}
		groups[i] = made.Group.ID
	}
	for stream, kind := range c.recordKinds(groups) {
		_, err := concurrently(ctx, size[kind.dimension], func(ctx context.Context, client, _, number int) error {
			random := rand.New(rand.NewPCG(c.options.seed, uint64(stream<<32|number)))
			name := fmt.Sprintf("%s-%x-%d", []string{"web", "db", "cache", "build", "mail"}[random.IntN(5)], random.Uint32(), number)
			return load.clients[client][0].create(ctx, kind.path, kind.body(name, number, random))
		})
		if err != nil {
			return fmt.Errorf("generate %s: %w", kind.dimension, err)
		}
	}
	if err := errors.Join(c.waitActive(ctx), c.runBlock(ctx, sweepScript().block("subjects"))); err != nil {
		return err
	}
	for range size["backups"] / savedServers {
		if err := c.runBlock(ctx, sweepScript().block("backups")); err != nil {
			return err
		}
	}
	return nil
}

type object = map[string]any

func wrap(key string, fields object) object { return object{key: fields} }

// recordKind says how to create the records of one dimension. Their numbers begin at 1.
type recordKind struct {
	dimension, path string
	body            func(name string, number int, random *rand.Rand) object
}

func (c *sweepCloud) recordKinds(groups []string) []recordKind {
	return []recordKind{
		{"servers", "/compute/v2.1/servers", func(name string, number int, random *rand.Rand) object {
			body, tags := c.resources.server(name, 1), []string{"bulk", fmt.Sprint("team-", random.IntN(20))}
			if number <= savedServers {
				tags = append(tags, "saved")
			}
			maps.Copy(body["server"].(object), object{"tags": tags, "metadata": object{"owner": fmt.Sprint(random.Uint32())}})
			return body
		}},
		{"projects", "/identity/v3/projects", func(name string, _ int, _ *rand.Rand) object {
			return wrap("project", object{"name": name})
		}},
		{"volumes", "/volume/v3/volumes", func(name string, _ int, random *rand.Rand) object {
			return wrap("volume", object{"name": name, "size": 1 + random.IntN(3)})
		}},
		{"ports", "/network/v2.0/ports", func(name string, _ int, _ *rand.Rand) object {
			return wrap("port", object{"name": name, "network_id": c.resources.network})
		}},
		{"rules", "/network/v2.0/security-group-rules", func(_ string, number int, random *rand.Rand) object {
			return wrap("security_group_rule", object{"security_group_id": groups[number%len(groups)], "direction": "ingress", "protocol": "tcp",
				"port_range_min": number, "port_range_max": number, "remote_ip_prefix": fmt.Sprintf("10.%d.0.0/16", random.IntN(256))})
		}},
		{"events", "/image/v2/images/" + c.resources.image + "/actions/reactivate", func(string, int, *rand.Rand) object { return object{} }},
	}
}
