package resttest

import (
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Cloud is a Backend with a node, three projects and their people:
//
//	user    role    project   token
//	admin   admin   admin     "admin"    (and in the system: "admin@system")
//	demo    member  demo      "demo"
//	viewer  reader  demo      "viewer"
//	other   member  other     "other"
//
// It is a rest.Verifier for those tokens, and for "user@project" in general, so that services are tested without
// Keystone.
type Cloud struct {
	*Backend
	Node  cluster.Node
	Roles map[string]cluster.RoleID    // by name
	Users map[string]cluster.UserID    // by name
	Projs map[string]cluster.ProjectID // by name
}

// NewCloud makes a Cloud.
func NewCloud(t testing.TB) *Cloud { return NewCloudWith(t, "") }

// NewCloudWith makes a Cloud in which everybody's password has that hash.
func NewCloudWith(t testing.TB, passwordHash string) *Cloud {
	c := &Cloud{
		Backend: NewBackend(t), Roles: map[string]cluster.RoleID{}, Users: map[string]cluster.UserID{}, Projs: map[string]cluster.ProjectID{},
		Node: cluster.Node{
			ID: cluster.NodeID(rest.NewUUID()), Name: "node-1", Address: "127.0.0.1", Zone: "nova", Version: "test", Commands: cluster.CommandVersion,
			Capacity: cluster.Capacity{VCPUs: 64, MemoryMiB: 256 << 10, DiskGiB: 4000, VCPURatio: 4000, MemoryRatio: 1000, DiskRatio: 1000},
			Host: cluster.HostFacts{
				Type: "QEMU", Version: 7002000, Arch: "x86_64", CPUModel: "Nehalem", CPUVendor: "Intel", Sockets: 1, Cores: 32, Threads: 2, Ready: true,
				Network: cluster.HostNetwork{Ready: true, MTU: 1500, HAProxy: true},
			},
			Bridges: map[string]string{"lan": "br0"}, Open: []string{"lan"},
		},
	}
	now := cluster.At(time.Now())
	init := &cluster.InitCluster{
		Authority: cluster.Authority{
			ClusterID: rest.NewUUID(), CACert: []byte{1}, CAKey: []byte{2}, GossipKeys: [][]byte{make([]byte, 32)},
			TokenKeys: []cluster.SigningKey{{ID: "testkey", Seed: []byte("0123456789abcdef0123456789abcdef"), Created: now}},
		},
		Node:    c.Node,
		Project: cluster.Project{ID: c.newProject("admin"), Name: "admin"},
		Admin:   cluster.User{ID: c.newUser("admin"), Name: "admin", PasswordHash: passwordHash, PasswordSet: now},
	}
	for _, name := range []string{cluster.RoleAdmin, cluster.RoleMember, cluster.RoleReader} {
		c.Roles[name] = cluster.RoleID(rest.NewHexID())
		init.Roles = append(init.Roles, cluster.Role{ID: c.Roles[name], Name: name, BuiltIn: true})
	}
	c.Must(init)
	for _, name := range []string{"demo", "other"} {
		c.Must(&cluster.PutProject{Project: cluster.Project{ID: c.newProject(name), Name: name, Description: "Project " + name}})
	}
	for _, who := range []struct{ user, project, role string }{
		{"demo", "demo", cluster.RoleMember}, {"viewer", "demo", cluster.RoleReader}, {"other", "other", cluster.RoleMember},
	} {
		c.Must(&cluster.PutUser{User: cluster.User{ID: c.newUser(who.user), Name: who.user, PasswordHash: passwordHash, PasswordSet: now}})
		c.Must(&cluster.PutAssignment{Assignment: cluster.Assignment{User: c.Users[who.user], Project: c.Projs[who.project], Role: c.Roles[who.role]}})
	}
	return c
}

// AllowPlainVolumeKeys admits encrypted volumes on the disks of nodes that are not encrypted.
func (c *Cloud) AllowPlainVolumeKeys() {
	settings := c.Local().Settings()
	settings.PlainVolumeKeys = true
	c.Must(&cluster.PutSettings{Settings: settings})
}

func (c *Cloud) newProject(name string) cluster.ProjectID {
	c.Projs[name] = cluster.ProjectID(rest.NewHexID())
	return c.Projs[name]
}

func (c *Cloud) newUser(name string) cluster.UserID {
	c.Users[name] = cluster.UserID(rest.NewHexID())
	return c.Users[name]
}

// home is the project of the short tokens.
var home = map[string]string{"admin": "admin", "demo": "demo", "viewer": "demo", "other": "other"}

// Verify knows the tokens of the table above.
func (c *Cloud) Verify(view *cluster.View, token string, _ time.Time) (*rest.Caller, error) {
	name, where, scoped := strings.Cut(token, "@")
	if !scoped {
		where = home[name]
	}
	refused := cluster.Errorf(cluster.Unauthorized, "unknown token")
	u, ok := view.UserNamed(name)
	if !ok {
		return nil, refused
	}
	caller := &rest.Caller{User: u, System: where == "system", TokenID: cluster.TokenID("token-" + name)}
	if !caller.System {
		if caller.Project, ok = view.ProjectNamed(where); !ok {
			return nil, refused
		}
	}
	caller.Login = &cluster.Login{
		User: u.ID, Project: caller.ProjectID(), System: caller.System, Tokens: []cluster.TokenID{caller.TokenID}, Issued: view.Time(), Index: view.Index(),
	}
	caller.Roles = view.Effective(view.RolesAt(u.ID, cluster.Place{Project: caller.ProjectID()}))
	if caller.Servers = view.GrantedServers(u.ID, caller.ProjectID()); len(caller.Roles)+len(caller.Servers) == 0 {
		return nil, refused
	}
	return caller, nil
}
