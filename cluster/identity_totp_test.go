package cluster

import (
	"testing"
	"time"
)

func (w *testCluster) rootUser() *User {
	u, _ := w.s.View().User(root)
	return new(*u)
}

func withSecondFactor(t *testing.T) *testCluster {
	w := newTestCluster(t)
	w.do(&EnableTOTP{User: root, Revision: w.rootUser().Revision, Credential: "phone", Secret: "GEZDGNBVGY3TQOJQ"})
	return w
}

// Someone who has the password guesses whenever a guess is allowed.
func TestTryPasscode_AllowsFewGuessesInAYear(t *testing.T) {
	w := withSecondFactor(t)
	guesses := 0
	for end := w.now.Add(365 * Day); w.now < end; guesses++ {
		w.do(&TryPasscode{User: root})
		if until := w.rootUser().TOTP.LockedUntil; until != 0 {
			w.refuse(&TryPasscode{User: root, Step: 7}, Forbidden, "Too many")
			w.now = until
		}
	}
	if guesses < 365 || guesses > 380 {
		t.Errorf("%d guesses were allowed", guesses)
	}
	w.do(&TryPasscode{User: root, Step: 7})
	w.refuse(&TryPasscode{User: root, Step: 7}, Conflict, "used before")
	w.refuse(&TryPasscode{User: root, Step: 6}, Conflict, "used before")
}

// An update of the user that was read before the guesses does not forget them. A new password does.
func TestPutUser_KeepsTheTOTPState(t *testing.T) {
	w := withSecondFactor(t)
	before := w.rootUser()
	for range freePasscodeFailures {
		w.do(&TryPasscode{User: root})
	}
	w.do(&PutUser{User: *before})
	if s := w.rootUser().TOTP; !s.Enrolled || s.LockedUntil.Sub(w.now) < 50*time.Second {
		t.Errorf("after an update the state is %+v", s)
	}
	u := w.rootUser()
	u.PasswordHash, u.Options = "another", `{"multi_factor_auth_rules":[["password","totp"]]}`
	w.do(&PutUser{User: *u})
	if s := w.rootUser().TOTP; s != (TOTPState{}) {
		t.Errorf("after a new password and new rules the state is %+v", s)
	}
}

// A restore gives the administrator a new password, which must be enough to log in.
func TestSecondFactor_IsRemovedByAResetAndByARestore(t *testing.T) {
	for _, remove := range []func(*testCluster) Op{
		func(*testCluster) Op { return &DisableTOTP{User: root} },
		func(w *testCluster) Op {
			return &RestoreCluster{
				From: w.s.View().Authority().ClusterID, Authority: Authority{ClusterID: "restored"}, Node: someNode("new", "192.0.2.9"),
				Project: Project{ID: "p", Name: "spare"}, Admin: User{ID: "u", Name: w.rootUser().Name, PasswordHash: "new"},
			}
		},
	} {
		w := withSecondFactor(t)
		w.do(remove(w))
		if _, kept := w.s.View().UserCredential("phone"); kept || w.rootUser().Options != "" {
			t.Errorf("the secret is kept: %v; the options are %s", kept, w.rootUser().Options)
		}
	}
}

func TestSecondFactor_WaitsForTheUpgrade(t *testing.T) {
	w := newTestCluster(t)
	w.knows(first, commandSet15-1)
	for _, op := range []Op{&EnableTOTP{User: root, Credential: "c"}, &DisableTOTP{User: root}, &TryPasscode{User: root}} {
		w.refuse(op, Conflict, "upgraded")
	}
}
