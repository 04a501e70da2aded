package restore

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// contradictions each make a manifest inconsistent, although every field of it is valid.
var contradictions = map[string]func(s *secondSite) *manifest{
	"a new volume is listed as a server": func(s *secondSite) *manifest {
		m := s.volumeBackup("new")
		m.Project.Servers = append(m.Project.Servers, cluster.SavedReference{ID: "new"})
		m.Project.Volumes = append(m.Project.Volumes, cluster.SavedReference{ID: "new"})
		return m
	},
	"a copied volume is listed as a server": func(s *secondSite) *manifest {
		m := s.volumeBackup("spare")
		m.Project.Servers = append(m.Project.Servers, cluster.SavedReference{ID: "spare"})
		return m
	},
	"a server is listed as a volume": func(s *secondSite) *manifest {
		m := s.serverBackup()
		m.Project.Volumes = append(m.Project.Volumes, cluster.SavedReference{ID: "web"})
		return m
	},
	"a volume has the ID of its server": func(s *secondSite) *manifest {
		m := s.serverBackup()
		m.Backup.Saved.Volumes[0].ID, m.Backup.Stored.Disks[0].Name = "web", "web"
		return m
	},
	"the source is not the saved server": func(s *secondSite) *manifest {
		m := s.serverBackup()
		m.Backup.Source.ID = "db"
		return m
	},
}

// An inconsistent manifest is refused. One that 0.5.0 has stored keeps no other server from being activated.
func TestStandby_OutlastsAnInconsistentManifest(t *testing.T) {
	for name, contradict := range contradictions {
		for _, commands := range []uint32{17, 18} {
			t.Run(fmt.Sprint(name, " ", commands), func(t *testing.T) {
				s := newSecondSite(t, commands)
				s.follow(s.serverBackup(), s.volumeBackup("spare"))
				if err := s.scan(contradict(s)); (cluster.CodeOf(err) == cluster.Invalid) != (commands == 18) {
					t.Errorf("the scan ends with %v", err)
				}
				s.upgrade()
				s.settle()
				s.wantNoPanic(Obstacles(s.view(), s.standby()).Problems)
				s.wantStarted(s.activate(cluster.NetworkMapping{}))
			})
		}
	}
}

func (s *secondSite) wantNoPanic(problems []cluster.StandbyProblem) {
	s.t.Helper()
	if text := fmt.Sprint(problems); strings.Contains(text, "internal error") {
		s.t.Fatal(text)
	}
}

// A pass, a trial and an activation panic. Each becomes the standby's problem, and the standby can be deleted.
func TestStandby_APanicIsItsOwnFault(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	s.follow(s.serverBackup())
	s.standby().Saved.Networks[0] = nil // No command stores that.
	if problems := Obstacles(s.view(), s.standby()).Problems; !strings.Contains(fmt.Sprint(problems), "internal error") {
		t.Errorf("the trial finds %v", problems)
	}
	s.must(&cluster.ActivateStandby{ID: "sb", Activation: asked(cluster.NetworkMapping{})})
	if err := AdvanceStandby(s.view(), s.commit, s.standby(), s.now); err == nil || !strings.Contains(err.Error(), "changeNetworks") {
		t.Errorf("the error for the log is %v", err)
	}
	if h := s.view().StandbyHealth(s.standby(), s.now); h.State != cluster.StandbyDegraded || !strings.Contains(h.Fault, "internal error") {
		t.Errorf("the standby is %+v", h)
	}
	s.must(&cluster.DeleteStandby{ID: "sb"})
}

// fuzzWords are the texts that mean something to a secondSite.
var fuzzWords = []string{
	"", "web", "data", "spare", "new", "shop", "blue", "admin", "first", "second", "inside", "inside-v4", "eth0", "vip", "edge", "edge-port",
	"group", "default", "blue-net", "blue-net-v4", "lan", "lan-v4", "public", "far-public", "10.0.0.5", "10.1.0.1", "10.1.0.5", "10.9.0.1",
	"10.1.0.0/24", "::/0", "server", "volume", "cluster", cluster.RootDiskID, "backup-1", string(cluster.DefaultSecurityGroupID("blue")),
}

// mutate changes one part in about rarity of a value, and keeps it well-formed.
func mutate(v reflect.Value, random *rand.Rand, rarity int) {
	hit := random.IntN(rarity) == 0
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			mutate(v.Field(i), random, rarity)
		}
	case v.Kind() == reflect.Pointer && hit && v.IsNil():
		v.Set(reflect.New(v.Type().Elem()))
	case v.Kind() == reflect.Pointer && hit:
		v.SetZero()
	case v.Kind() == reflect.Pointer:
		mutate(v.Elem(), random, rarity)
	case v.Kind() == reflect.Slice:
		if hit {
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			v.Index(v.Len() - 1).Set(v.Index(0))
			v.SetLen(v.Len() - 2*random.IntN(min(v.Len(), 2)))
		}
		for i := range v.Len() {
			mutate(v.Index(i), random, max(rarity/2, 4))
		}
	case !hit:
	case v.Kind() == reflect.String:
		v.SetString(fuzzWords[random.IntN(len(fuzzWords))])
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanInt():
		v.SetInt([]int64{-1, 0, 1, 2, 1 << 31, 1 << 62}[random.IntN(6)])
	case v.CanUint():
		v.SetUint([]uint64{0, 1, 1<<64 - 1}[random.IntN(3)])
	}
}

// FuzzStandby lets a standby follow manifests with random changes, and activates it. Nothing may panic, break the
// state's rules or touch what the project does not own. With old, a cluster of 0.5.0 has stored the manifests.
func FuzzStandby(f *testing.F) {
	for seed := range uint64(100) {
		f.Add(seed, seed%2 == 0)
	}
	f.Fuzz(func(t *testing.T, seed uint64, old bool) {
		s := newSecondSite(t, map[bool]uint32{true: 17, false: cluster.CommandVersion}[old])
		random := rand.New(rand.NewPCG(seed, 0))
		for range 5 {
			m := s.serverBackup()
			if id := cluster.VolumeID([]string{"", "", "", "spare", "data", "web"}[random.IntN(6)]); id != "" {
				m = s.volumeBackup(id)
			}
			mutate(reflect.ValueOf(m).Elem(), random, 20<<random.IntN(5))
			_ = s.scan(m) // It may be refused.
			s.settle()
			s.wantNoPanic(Obstacles(s.view(), s.standby()).Problems)
		}
		if s.upgrade(); s.standby().Saved != nil {
			s.activate(cluster.NetworkMapping{})
		}
		if err := s.view().Verify(); err != nil {
			t.Fatal(err)
		}
		s.wantOnlyAMembersRights()
		s.must(&cluster.DeleteStandby{ID: "sb"})
	})
}

func (s *secondSite) wantOnlyAMembersRights() {
	s.t.Helper()
	for p := range s.view().PortsIn("shop") {
		hasGateway := slices.ContainsFunc(p.FixedIPs, func(ip cluster.FixedIP) bool { return ip.Address == "10.1.0.1" })
		if p.Network == "blue-net" || p.Network == "lan" && (!p.PortSecurity || len(p.AddressPairs) > 0 || hasGateway) {
			s.t.Errorf("the standby has made the port %+v", p)
		}
	}
	for r := range s.view().Routers() {
		if r.Gateway.Network != "" && !r.Gateway.SNAT {
			s.t.Errorf("the router %s has no SNAT", r.ID)
		}
	}
	if g, ok := s.view().SecurityGroup(cluster.DefaultSecurityGroupID("blue")); ok && g.Project != "blue" {
		s.t.Errorf("blue's default security group belongs to %s", g.Project)
	}
}
