package clusterfile

import (
	"cmp"
	"maps"
	"net/url"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

type pool struct {
	Dir         string            `json:"dir" as:"path" rule:"stays" doc:"A directory on each host's own disk."`
	HostDirs    map[string]string `json:"host_dirs" keys:"hosts" as:"path" rule:"stays" doc:"The directories of single hosts."`
	SharedDir   string            `json:"shared_dir" as:"path" rule:"fixed" doc:"A directory that all hosts mount."`
	SAN         string            `json:"san" rule:"fixed" doc:"The WWID of a LUN. Only kilonova pool add formats one."`
	ReplicaSync string            `json:"replica_sync" export:"always" of:"write flush"`
}

const poolsPath = "/cluster/v1/storage-pools"

func poolKind() *kind {
	defaults := pool{ReplicaSync: string(cluster.SyncAtWrite)}
	return withType(&kind{
		key: "pools", noun: "pool", doc: "Storage pools, except those in Ceph.",
		names: func(v *cluster.View) map[string]bool {
			return namesOf(slices.Values(v.Pools()), func(b cluster.VolumeBackend) (string, bool) {
				_, added := v.StoragePool(b.Name())
				return b.Name(), added || b.BuiltIn() && v.ReplicaSync(b) != cluster.SyncAtWrite
			})
		},
		remove: func(c *client, name string) {
			if b, _ := c.view().Pool(name); b.BuiltIn() {
				c.note("It is built in, and gets its defaults.")
				c.do("PATCH", poolsPath+"/"+name, object{"storage_pool": object{"replica_sync": defaults.ReplicaSync}})
			} else {
				deleteAt(poolsPath)(c, name)
			}
		},
	}, access[pool]{get: getPool, put: putPool, defaults: func(*cluster.View) pool { return defaults }})
}

func getPool(v *cluster.View, name string) (pool, string) {
	b, ok := v.Pool(name)
	p, added := v.StoragePool(name)
	if !ok || !added && !b.BuiltIn() {
		return pool{}, ""
	}
	out := pool{ReplicaSync: string(v.ReplicaSync(b))}
	switch {
	case !added:
	case p.LUN.WWID != "":
		out.SAN = p.LUN.WWID
	case b.ClusterWide():
		out.SharedDir = p.Directories[0].Path
	default:
		out.HostDirs = map[string]string{}
		var paths []string
		for n := range v.Hypervisors() {
			d, has := p.DirectoryOn(n.ID)
			if paths = append(paths, d.Path); has {
				out.HostDirs[n.Name] = d.Path
			}
		}
		if paths = sorted(paths); len(paths) == 1 {
			out.Dir, out.HostDirs = paths[0], nil
		}
	}
	return out, name
}

func putPool(c *client, name, id string, have, want pool) {
	add := func(fields object) {
		fields["name"] = name
		c.do("POST", poolsPath, object{"storage_pool": fields})
	}
	hostsByDir := map[string][]string{}
	for n := range c.view().Hypervisors() {
		old, dir := cmp.Or(have.HostDirs[n.Name], have.Dir), cmp.Or(want.HostDirs[n.Name], want.Dir)
		if old != "" && dir != old {
			c.refuse("Host %s has the pool at %s, which cannot be changed.", n.Name, old)
		} else if dir != old {
			hostsByDir[dir] = append(hostsByDir[dir], n.Name)
		}
	}
	switch {
	case id != "":
	case want.SAN != "":
		c.refuse("A file formats no LUN. First run `kilonova pool add %s --san %s`.", name, want.SAN)
	case (want.SharedDir == "") == (len(hostsByDir) == 0):
		c.refuse("A pool needs either dir or host_dirs, or shared_dir.")
	case want.SharedDir != "":
		add(object{"shared_dir": want.SharedDir})
	}
	for _, dir := range slices.Sorted(maps.Keys(hostsByDir)) {
		add(object{"dir": dir, "nodes": hostsByDir[dir]})
	}
	if want.ReplicaSync != have.ReplicaSync {
		c.do("PATCH", poolsPath+"/"+url.PathEscape(name), object{"storage_pool": object{"replica_sync": want.ReplicaSync}})
	}
}

type cephPool struct {
	Monitors  []string `json:"monitors" rule:"stays"`
	Pool      string   `json:"pool" rule:"fixed" doc:"The pool's name in Ceph."`
	Namespace string   `json:"namespace" rule:"fixed"`
	DataPool  string   `json:"data_pool" rule:"fixed"`
	User      string   `json:"user" rule:"stays"`
	Key       secret   `json:"key_file"`
}

func cephPoolKind() *kind {
	const path = "/cluster/v1/ceph-pools"
	return withType(&kind{
		key: "ceph_pools", noun: "Ceph pool", doc: "Storage pools in Ceph.", remove: deleteAt(path),
		names: func(v *cluster.View) map[string]bool {
			return namesOf(v.CephPools(), func(p *cluster.CephPool) (string, bool) { return p.Name, true })
		},
	}, access[cephPool]{
		get: func(v *cluster.View, name string) (cephPool, string) {
			p, ok := v.CephPool(name)
			if !ok {
				return cephPool{}, ""
			}
			return cephPool{p.Monitors, p.Pool, p.Namespace, p.DataPool, p.User, secret{value: p.Key}}, p.ID
		},
		put: func(c *client, name, id string, have, want cephPool) {
			fields := changed(have, want).pick("monitors namespace data_pool user key_file=key")
			c.save("PATCH", path, "ceph_pool", id, fields, object{"name": name, "pool": cmp.Or(want.Pool, name)})
		},
	})
}

type volumeType struct {
	Description string            `json:"description" rule:"stays"`
	Private     bool              `json:"private" doc:"Only the projects that list the type can use it."`
	Properties  map[string]string `json:"properties" doc:"Extra specs, such as volume_backend_name."`
	Encryption  encryption        `json:"encryption" rule:"stays"`
}

type encryption struct {
	Provider string `json:"provider" doc:"luks, or empty for no encryption."`
	Cipher   string `json:"cipher"`
	KeySize  int64  `json:"key_size"`
	Location string `json:"control_location" of:"front-end back-end"`
}

const typesPath = "/volume/v3/types"

func volumeTypeID(v *cluster.View, name string) string {
	if t, ok := v.VolumeType(name); ok {
		return t.ID
	}
	return ""
}

// comesWithPool reports whether a type is the one that adding its pool creates.
func comesWithPool(v *cluster.View, t *cluster.VolumeType) bool {
	_, pooled := v.Pool(t.Name)
	return pooled && t.Specs[cluster.SpecBackend] == t.Name
}

func volumeTypeKind() *kind {
	return withType(&kind{
		key: "volume_types", noun: "volume type", doc: "Volume types. Each pool also has one of its own name.",
		names: func(v *cluster.View) map[string]bool {
			return namesOf(slices.Values(v.VolumeTypes()), func(t *cluster.VolumeType) (string, bool) {
				have, _ := getVolumeType(v, t.Name)
				return t.Name, !t.BuiltIn() && (!comesWithPool(v, t) || len(changed(volumeType{Description: have.Description}, have)) > 0)
			})
		},
		remove: func(c *client, id string) {
			if t, ok := c.view().VolumeType(id); ok && comesWithPool(c.view(), t) {
				c.refuse("It belongs to the pool of that name.")
			}
			deleteAt(typesPath)(c, id)
		},
	}, access[volumeType]{get: getVolumeType, put: putVolumeType})
}

func getVolumeType(v *cluster.View, name string) (volumeType, string) {
	t, ok := v.VolumeType(name)
	if !ok {
		return volumeType{}, ""
	}
	out := volumeType{Description: t.Description, Private: t.Private, Properties: maps.Clone(t.Specs)}
	if comesWithPool(v, t) {
		delete(out.Properties, cluster.SpecBackend)
	}
	if e := t.Encryption; e != nil {
		if out.Encryption = (encryption{e.Provider, e.Cipher, e.KeyBits, e.Location}); e.Location == cluster.FrontEnd {
			out.Encryption.Location = ""
		}
	}
	return out, t.ID
}

func putVolumeType(c *client, name, id string, have, want volumeType) {
	fields := changed(have, want).pick("description")
	if id == "" {
		have.Properties, fields["extra_specs"] = want.Properties, orEmpty(want.Properties)
	} else if want.Private != have.Private {
		fields["is_public"] = !want.Private
	}
	id = c.save("PUT", typesPath, "volume_type", id, fields, object{"name": name, "os-volume-type-access:is_public": !want.Private})
	path := typesPath + "/" + url.PathEscape(id)
	c.putSpecs(path+"/extra_specs", have.Properties, want.Properties)
	e := want.Encryption
	body := object{"encryption": object{
		"provider": e.Provider, "cipher": e.Cipher, "key_size": e.KeySize, "control_location": cmp.Or(e.Location, cluster.FrontEnd),
	}}
	switch {
	case e == have.Encryption:
	case have.Encryption.Provider == "":
		c.do("POST", path+"/encryption", body)
	case e.Provider == "":
		c.do("DELETE", path+"/encryption/provider", nil)
	default:
		c.do("PUT", path+"/encryption/provider", body)
	}
}

func orEmpty(m map[string]string) map[string]string {
	if m == nil {
		return map[string]string{}
	}
	return m
}
