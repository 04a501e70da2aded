package identity

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/recent"
)

const (
	// freeFailures is how often in a row a client may fail to log in as one user before it is made to wait.
	freeFailures = 10
	// failureEvery is how long it then waits for each further try.
	failureEvery = 6 * time.Second

	// The same for an address, whomever it tries to be. An office that mistypes its passwords in the morning stays below.
	freeFailuresOfAddress = 50
	addressFailureEvery   = 2 * time.Second

	rememberedArrived = 20000
)

var errSlowDown = &rest.HTTPError{Status: http.StatusTooManyRequests, Message: "Too many failed authentications. Try again later."}

// limiter slows down the guessing of secrets. It counts failures for each user and client address, so that nobody can lock
// another one out from elsewhere, and for each address, so that one password is not tried for everybody.
type limiter struct {
	clients   *failures[client]
	addresses *failures[string]
	known     *recent.Map[client, struct{}] // who has logged in: a flood from their address does not keep them out
	guessing  sync.Map                      // client -> chan struct{} that is closed when its guess is answered
}

// client is an account as tried from an address.
type client struct{ account, address string }

func newLimiter() *limiter {
	return &limiter{
		clients:   newFailures[client](freeFailures, failureEvery),
		addresses: newFailures[string](freeFailuresOfAddress, addressFailureEvery),
		known:     recent.New[client, struct{}](rememberedArrived),
	}
}

// clientOf names who tries, by the connection: headers can be made up.
func clientOf(r *http.Request, account string) client {
	return client{account: account, address: rest.Site(r.RemoteAddr)}
}

// allow refuses a client that failed too often, and a new one whose address did.
func (l *limiter) allow(c client, now time.Time) error {
	if l.clients.full(c, now) || !l.knows(c) && l.addresses.full(c.address, now) {
		return errSlowDown
	}
	return nil
}

// failed counts a failure. Against its address it counts only once: who goes on failing as one user is a script with an old password, or is slowed down as that client. That of a client who
// has logged in before never does.
func (l *limiter) failed(c client, now time.Time) {
	first := l.clients.none(c, now)
	l.clients.add(c, now)
	if first && !l.knows(c) {
		l.addresses.add(c.address, now)
	}
}

func (l *limiter) knows(c client) bool {
	_, ok := l.known.Get(c)
	return ok
}

// passed forgets a client's failures. Its address keeps them: else one good password would pay for guessing others.
func (l *limiter) passed(c client) {
	l.clients.forget(c)
	l.known.Put(c, struct{}{})
}

// guess calls check unless the client has failed too often, and counts a wrong guess. A client's guesses
// take turns, so sending many at once gains none. Its address is not charged.
func (l *limiter) guess(ctx context.Context, c client, check func() (right bool, _ error)) error {
	answered := make(chan struct{})
	for {
		other, busy := l.guessing.LoadOrStore(c, answered)
		if !busy {
			break
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer close(answered)
	defer l.guessing.Delete(c)
	if l.clients.full(c, time.Now()) {
		return errSlowDown
	}
	l.clients.add(c, time.Now())
	right, err := check()
	if right {
		l.clients.forget(c)
	}
	return err
}
