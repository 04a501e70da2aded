package people

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/directory"
)

// A lookup asks a server about the user with a subject. It returns an error if it gets no answer.
type lookup func(subject string) (cluster.RecheckedUser, error)

// A connector calls use with one working server of a directory after another, until use returns nil.
type connector func(ctx context.Context, p *cluster.IdentityProvider, use func(lookup) error) error

func connectThrough(client *directory.Client) connector {
	return func(ctx context.Context, p *cluster.IdentityProvider, use func(lookup) error) error {
		return client.Do(ctx, directory.Settings(*p.Directory), p.CA, func(conn *directory.Conn) error {
			if _, err := conn.Complete(); err != nil { // Without access to the base DN, every user would seem deleted.
				return err
			}
			return use(func(subject string) (cluster.RecheckedUser, error) { return lookUp(conn, p, subject) })
		})
	}
}

func lookUp(conn *directory.Conn, p *cluster.IdentityProvider, subject string) (found cluster.RecheckedUser, _ error) {
	u, err := conn.UserWithID(subject)
	switch {
	case errors.Is(err, directory.ErrNoUser):
		found.Revoked = "The directory no longer has the user, or the user filter leaves it out."
	case err != nil:
		return found, err
	case u.Disabled:
		found.Revoked = "The account is disabled or has expired in the directory."
	case u.Problem != nil:
		found.Revoked, found.Fault = fmt.Sprintf("The account cannot be checked: %v.", u.Problem), u.Problem.Error()
	default:
		groups, err := conn.Groups(u)
		if err != nil {
			return found, err
		}
		found.Groups, err = conn.Matching(p.GroupsOfMappings(), groups)
		found.Groups = p.MappedGroups(found.Groups)
		return found, err
	}
	return found, nil
}
