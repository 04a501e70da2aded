package cluster

import "iter"

// ConsoleToken finds a console token by its hash, used ones included until their time is over.
func (v *View) ConsoleToken(h Hash) (*ConsoleToken, bool) {
	t, ok := tablesOf(v).consoleTokens.Get(consoleKey(h))
	if !ok || t.expired(v.Time()) {
		return nil, false
	}
	return t, true
}

// ConsoleTokensOf yields the console tokens of an instance, oldest first.
func (v *View) ConsoleTokensOf(id InstanceID) iter.Seq[*ConsoleToken] {
	return resolved(&tablesOf(v).consoleOf, &tablesOf(v).consoleTokens, string(id)+sep)
}

// ConsoleAllowed tells whether a console token is still good. Unauthorized when the token's time is over; NotFound or
// Conflict when the instance is gone, moved or off; Forbidden when who asked for it has lost the right.
func (v *View) ConsoleAllowed(h Hash) *Error {
	t, ok := v.ConsoleToken(h)
	if !ok {
		return tablesOf(v).invalidConsoleToken()
	}
	return tablesOf(v).consoleAllowed(t)
}

// ConsoleSessionAllowed is ConsoleAllowed for a session that is already open, which the token's
// expiry does not end. The token need not be in the state any more. It takes the caller's time,
// because the state's clock does not advance in an idle cluster.
func (v *View) ConsoleSessionAllowed(t *ConsoleToken, now Time) *Error {
	current := *tablesOf(v)
	current.meta.Time = max(current.meta.Time, now)
	return current.consoleAllowed(t)
}
