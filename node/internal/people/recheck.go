package people

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/directory"
	"github.com/kilonova/kilonova/node/internal/loop"
)

// lookEvery is how often the loop looks for work that is due.
const lookEvery = time.Second

// pass is the last recheck of a directory.
type pass struct {
	revision uint64 // of the provider
	at       time.Time
}

// Run works until ctx ends.
func Run(ctx context.Context, c loop.Replica, log *slog.Logger) {
	var client directory.Client
	last := map[string]pass{}
	warn := func(err error, message string, args ...any) {
		if err != nil && !loop.Superseded(err) && ctx.Err() == nil {
			log.Warn(message, append(args, "err", err)...)
		}
	}
	for ok := true; ok; ok = backoff.SleepOrWake(ctx, lookEvery, nil) {
		view, _ := c.Latest()
		if _, exists := view.RoleNamed(cluster.RoleOperator); !exists && view.Authority() != nil && view.AllKnow(cluster.OperatorCommands) {
			id := cluster.RoleID(strings.ReplaceAll(uuid.NewString(), "-", ""))
			warn(loop.Propose(ctx, c, &cluster.AddOperatorRole{ID: id}), "failed to create the role operator, will retry")
		}
		for p := range view.IdentityProviders() {
			if was := last[p.ID]; p.Directory != nil && !p.Disabled && (was.revision != p.Revision || time.Since(was.at) >= p.Directory.Recheck) {
				warn(recheck(ctx, c, &client, p), "failed to record the recheck of a directory, will retry", "directory", p.ID)
				last[p.ID] = pass{p.Revision, time.Now()}
			}
		}
	}
}

// recheck asks a directory about its users who are logged in, and records what has changed.
func recheck(ctx context.Context, c loop.Replica, client *directory.Client, p *cluster.IdentityProvider) error {
	view, _ := c.Latest()
	op := cluster.RecheckDirectory{Provider: p.ID, Revision: p.Revision, Read: view.Time()}
	var changed []cluster.RecheckedUser
	err := client.Do(ctx, directory.Settings(*p.Directory), p.CA, func(conn *directory.Conn) (err error) {
		changed, err = changedUsers(view, p, conn)
		return err
	})
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		changed, op.Fault = nil, err.Error()
	}
	// The text of a fault can differ with each attempt, so only the first is recorded.
	if len(changed) == 0 && (op.Fault == "") != (p.Fault == "") {
		return loop.Propose(ctx, c, &op)
	}
	for users := range slices.Chunk(changed, cluster.MaxRecheckedUsers) {
		next := op
		next.Users = users
		if err := loop.Propose(ctx, c, &next); err != nil {
			return err
		}
	}
	return nil
}

func changedUsers(view *cluster.View, p *cluster.IdentityProvider, conn *directory.Conn) (changed []cluster.RecheckedUser, err error) {
	if _, err := conn.Complete(); err != nil { // Without access to the base DN, every user would seem deleted.
		return nil, err
	}
	for f := range view.FederatedUsersOf(p.ID) {
		if f.LoggedIn == 0 {
			continue
		}
		found := cluster.RecheckedUser{User: f.User}
		switch u, err := conn.UserWithID(f.Subject); {
		case errors.Is(err, directory.ErrNoUser):
			found.Revoked = "The directory no longer has the user, or the user filter leaves it out."
		case err != nil:
			return nil, err
		case u.Disabled:
			found.Revoked = "The account is disabled or has expired in the directory."
		default:
			found.Groups = p.MappedGroups(u.GroupNames())
		}
		if found.Revoked != "" || !slices.Equal(found.Groups, f.Groups) {
			changed = append(changed, found)
		}
	}
	return changed, nil
}
