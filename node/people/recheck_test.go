package people

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/backoff"
)

const searchTimeout = 10 * time.Second

// office is a cluster with a fake directory. Its users are members of demo until answers says otherwise.
type office struct {
	*resttest.Cloud
	t       *testing.T
	down    atomic.Bool
	answers sync.Map // subject -> cluster.RecheckedUser, or nil if its search times out
}

func (o *office) connect(ctx context.Context, _ *cluster.IdentityProvider, use func(lookup) error) error {
	if o.down.Load() {
		return errors.New("connection refused")
	}
	return use(func(subject string) (cluster.RecheckedUser, error) {
		switch answer, ok := o.answers.Load(subject); {
		case !ok:
			return cluster.RecheckedUser{Groups: []string{"staff"}}, nil
		case answer != nil:
			return answer.(cluster.RecheckedUser), nil
		}
		backoff.SleepOrWake(ctx, searchTimeout, nil)
		return cluster.RecheckedUser{}, errors.New("timed out")
	})
}

// withOffice runs a test in virtual time, with users who have logged in and a recheck every second.
func withOffice(t *testing.T, version uint32, users []string, test func(*office)) {
	synctest.Test(t, func(t *testing.T) {
		o := &office{Cloud: resttest.NewCloud(t), t: t}
		node, _ := o.Local().Node(o.Node.ID)
		changed := *node
		changed.Commands = version
		o.Must(&cluster.UpdateNode{Node: changed})
		o.Must(&cluster.PutIdentityProvider{Provider: cluster.IdentityProvider{
			ID: "corp", Domain: "corp", Mappings: []cluster.RoleMapping{{Group: "staff", Project: o.Projs["demo"], Role: o.Roles["member"]}},
			Directory: &cluster.Directory{Schema: "ldap", URLs: []string{"ldaps://unused"}, BindDN: "x", BindPassword: "x", BaseDN: "x", UserAttribute: "x", Recheck: time.Second},
		}})
		for _, name := range users {
			o.Must(&cluster.RecordFederatedLogin{Provider: "corp", Subject: name, NewUser: cluster.UserID(name), Name: name, Groups: []string{"staff"}})
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { run(ctx, o.Backend, o.connect, slog.New(slog.DiscardHandler)) })
		synctest.Wait()
		test(o)
	})
}

// expect waits, and then checks whether a user's application credentials would still work.
func (o *office) expect(after time.Duration, name string, access bool) {
	o.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	view, now := o.Local(), cluster.At(time.Now())
	login := &cluster.Login{User: cluster.UserID(name), Project: o.Projs["demo"], Issued: now, Index: view.Index()}
	if _, err := view.CheckLogin(login, now); (err == nil) != access {
		o.t.Errorf("%s: got %v, want access: %t", name, err, access)
	}
}

func (o *office) expectEvents(action string, want ...string) {
	o.t.Helper()
	var got []string
	for e := range o.Local().Events("", 0) {
		if e.Action == action {
			got = append(got, e.ObjectName+": "+e.Message)
		}
	}
	if len(got) != len(want) {
		o.t.Fatalf("the events %s are %q, want %q", action, got, want)
	}
	for i := range got {
		if !strings.HasPrefix(got[i], want[i]) {
			o.t.Errorf("the event %s is %q, want %q", action, got[i], want[i])
		}
	}
}

// The search for one user times out. That delays no other revocation, and ends that user's login only
// after some minutes.
func TestRecheck_ASlowUserDelaysNobody(t *testing.T) {
	withOffice(t, cluster.CommandVersion, []string{"a-slow", "b", "c", "d"}, func(o *office) {
		o.answers.Store("a-slow", nil)
		o.answers.Store("b", cluster.RecheckedUser{Revoked: "disabled"})
		o.expect(time.Second, "b", false)
		o.expect(searchTimeout+5*time.Second, "a-slow", true)
		o.answers.Store("c", cluster.RecheckedUser{Revoked: "disabled"})
		o.expect(time.Second, "c", false)
		o.expect(maxUnchecked, "d", true)
		o.expect(2*searchTimeout, "a-slow", false)
		o.expectEvents("directory.user_unchecked", "corp: User a-slow: timed out")
		o.expectEvents("user.revoked", "b: ", "c: ", "a-slow: The account could not be checked for 5 minutes")
		o.expectEvents("directory.unreachable")

		o.answers.Delete("a-slow")
		o.expect(2*searchTimeout, "a-slow", false) // until the next login
		if f, _ := o.Local().FederatedUser("a-slow"); f.Fault != "" || len(f.Groups) > 0 {
			o.t.Errorf("after the repair: %+v", f)
		}
	})
}

// The directory fails in the middle of a search. That is nobody's fault, and ends no login.
func TestRecheck_AnOutageRevokesNothing(t *testing.T) {
	withOffice(t, cluster.CommandVersion, []string{"a"}, func(o *office) {
		o.answers.Store("a", nil)
		time.Sleep(searchTimeout / 2)
		o.down.Store(true)
		o.expect(2*maxUnchecked, "a", true)
		o.answers.Delete("a")
		o.down.Store(false)
		o.expect(2*time.Second, "a", true)
		o.expectEvents("directory.unreachable", "corp: connection refused")
		o.expectEvents("directory.reachable", "corp: ")
		o.expectEvents("directory.user_unchecked")
	})
}

// The first upgraded leader applies the new rules while other nodes have the previous version. Whoever
// loses a role or the login is named in an event.
func TestRecheck_NamesWhoLosesAccess(t *testing.T) {
	withOffice(t, cluster.CommandVersion, []string{"demoted", "unreadable"}, func(o *office) {
		o.answers.Store("demoted", cluster.RecheckedUser{})
		o.answers.Store("unreadable", cluster.RecheckedUser{Revoked: "no permission", Fault: "no permission"})
		o.expect(5*time.Second, "demoted", false)
		o.expect(0, "unreadable", false)
		o.expectEvents("user.roles_removed", "demoted: The user's groups in the directory no longer give member in demo.")
		o.expectEvents("user.revoked", "unreadable: no permission")
		if f, _ := o.Local().FederatedUser("unreadable"); f.Fault == "" {
			o.t.Errorf("the stored fault is %q", f.Fault)
		}
	})
}
