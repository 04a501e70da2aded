package audit

import (
	"context"
	"os"
	"path/filepath"
	"slices"
)

// Ask fills in what the API says of everything that a project's administrator sees, with get, which reads one path from any node. Hosts and Left are the caller's
// to fill in.
func Ask(ctx context.Context, get func(ctx context.Context, path string, into any) error, project string) (*Account, error) {
	var servers, softly struct{ Servers []Server }
	var migrations struct{ Migrations []Migration }
	var images struct{ Images []Image }
	var volumes struct{ Volumes []Volume }
	var snapshots struct{ Snapshots []Snapshot }
	var ports struct{ Ports []Port }
	var nodes struct{ Nodes []Machine }
	var messages struct {
		Messages []struct {
			About string `json:"resource_uuid"`
			Text  string `json:"user_message"`
		}
	}
	for path, into := range map[string]any{
		"/compute/v2.1/servers/detail?all_tenants=1&limit=1000":                     &servers,
		"/compute/v2.1/servers/detail?all_tenants=1&limit=1000&status=SOFT_DELETED": &softly,
		"/compute/v2.1/os-migrations?limit=1000":                                    &migrations,
		"/image/v2/images?limit=1000":                                               &images,
		"/volume/v3/" + project + "/snapshots/detail?limit=1000":                    &snapshots,
		"/volume/v3/" + project + "/volumes/detail?limit=1000":                      &volumes,
		"/volume/v3/" + project + "/messages?limit=1000":                            &messages,
		"/cluster/v1/nodes": &nodes,
		"/network/v2.0/ports?fields=id&fields=network_id&fields=device_id": &ports,
	} {
		if err := get(ctx, path, into); err != nil {
			return nil, err
		}
	}
	for _, s := range softly.Servers {
		if !slices.ContainsFunc(servers.Servers, func(o Server) bool { return o.ID == s.ID }) {
			servers.Servers = append(servers.Servers, s)
		}
	}
	for _, m := range messages.Messages {
		if i := slices.IndexFunc(volumes.Volumes, func(v Volume) bool { return v.ID == m.About }); i >= 0 {
			volumes.Volumes[i].Trouble = m.Text
		}
	}
	a := &Account{Servers: servers.Servers, Machines: nodes.Nodes, Migrations: migrations.Migrations, Images: images.Images,
		Volumes: volumes.Volumes, Snapshots: snapshots.Snapshots, Ports: ports.Ports, Left: map[string][]string{}}
	a.noteMovedRoots()
	return a, a.askCopies(ctx, get)
}

// DataFiles lists the files in a data directory that each belong to a server or a volume, or must be gone.
func DataFiles(dir string) []string {
	return slices.Concat(Files(dir, "volumes"), Files(dir, "captures"), Files(dir, "set-aside"))
}

// Files lists what is in a folder of a node's data directory, or of the one that nodes share, as Account.Left has it; nothing if it is not there. Files that are being made below it are named,
// too.
func Files(dir, folder string) []string {
	entries, _ := os.ReadDir(filepath.Join(dir, folder))
	var all []string
	for _, e := range entries {
		all = append(all, folder+"/"+e.Name())
		half, _ := filepath.Glob(filepath.Join(dir, folder, e.Name(), "work-*")) // see package virt/volume
		for _, h := range half {
			all = append(all, folder+"/"+e.Name()+"/"+filepath.Base(h))
		}
	}
	return all
}
