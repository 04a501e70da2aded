package cluster

import "slices"

func (s instanceState) addConsoleToken(o *AddConsoleToken) ([]string, *Error) {
	t := o.Token
	if err := firstOf(
		checkID("Instance", t.Instance),
		checkID("User", t.User),
		checkOptionalID("Project", t.Project),
		checkText("The requester's token", string(t.Asked)),
		oneOf("Console type", t.Kind, ConsoleNoVNC, ConsoleSerial),
	); err != nil {
		return nil, err
	}
	if t.Hash.IsZero() {
		return nil, Errorf(Invalid, "A console token needs the hash of its secret")
	}
	if o.Life <= 0 || o.Life > maxConsoleLife {
		return nil, Errorf(Invalid,
			"The lifetime of a console token must be above 0 and at most %s, not %s", maxConsoleLife, o.Life)
	}
	in, ok := s.t.instances.Get(t.Instance)
	if !ok {
		return nil, Errorf(NotFound, "Instance %s could not be found.", t.Instance)
	}
	if in.Node == "" || in.Wanted == WantDeleted {
		return nil, Errorf(Conflict, "Instance %s is not ready", in.ID)
	}
	if _, ok := s.t.consoleTokens.Get(consoleKey(t.Hash)); ok {
		return nil, Errorf(Conflict, "The console token exists already")
	}
	t.Epoch, t.Created, t.Expires, t.Used = in.Epoch, s.t.meta.Time, s.t.meta.Time.Add(o.Life), false
	s.forgetConsoleTokens()
	s.makeRoomForConsole(in.ID)
	s.putConsoleToken(&t)
	return []string{t.Hash.String()}, nil
}

// forgetConsoleTokens drops those whose time is over.
func (s instanceState) forgetConsoleTokens() {
	for {
		_, k, ok := s.t.consoleUntil.Min()
		if !ok {
			return
		}
		t, _ := s.t.consoleTokens.Get(k)
		if !t.expired(s.t.meta.Time) {
			return
		}
		s.dropConsoleToken(t)
	}
}

// makeRoomForConsole drops an instance's oldest token when there are as many as there may be.
func (s instanceState) makeRoomForConsole(id InstanceID) {
	n := 0
	var oldest *ConsoleToken
	for t := range resolved(&s.t.consoleOf, &s.t.consoleTokens, string(id)+sep) {
		if n++; oldest == nil {
			oldest = t
		}
	}
	if n >= maxConsoleTokens {
		s.dropConsoleToken(oldest)
	}
}

func (s instanceState) useConsoleToken(o *UseConsoleToken) ([]string, *Error) {
	t, ok := s.t.consoleTokens.Get(consoleKey(o.Hash))
	switch {
	case !ok, t.expired(s.t.meta.Time):
		return nil, s.t.invalidConsoleToken()
	case t.Used:
		return nil, Errorf(Unauthorized, "The console token was used already: ask for a new one.")
	}
	if err := s.t.consoleAllowed(t); err != nil {
		return nil, err
	}
	c := *t
	c.Used = true
	s.putConsoleToken(&c)
	return []string{o.Hash.String()}, nil
}

func (t *tables) invalidConsoleToken() *Error {
	return Errorf(Unauthorized, "The console token is not valid or has expired: ask for a new one.")
}

func (t *ConsoleToken) expired(now Time) bool { return now >= t.Expires }

// consoleAllowed tells whether what a token was given for still holds.
func (t *tables) consoleAllowed(c *ConsoleToken) *Error {
	in, ok := t.instances.Get(c.Instance)
	switch {
	case !ok || in.Wanted == WantDeleted:
		return Errorf(NotFound, "Instance %s could not be found.", c.Instance)
	case in.Epoch != c.Epoch || in.Node == "":
		return Errorf(Conflict, "Instance %s is on another node now: ask for a new console token.", c.Instance)
	case in.Wanted == WantOff || in.Status.Power != PowerRunning && in.Status.Power != PowerPaused:
		return Errorf(Conflict, "Instance %s is not running.", c.Instance)
	case !t.mayLook(c, in):
		return Errorf(Forbidden,
			"The user who requested the console of instance %s no longer has access to it.", c.Instance)
	}
	return nil
}

// mayLook tells whether the user who asked for a token would be given one now.
func (t *tables) mayLook(c *ConsoleToken, in *Instance) bool {
	if c.Login == nil {
		return t.mayLookWithoutLogin(c, in)
	}
	a, reason := t.checkLogin(c.Login, t.meta.Time)
	return reason == "" && (a.Servers[in.ID] || rolesOpenConsole(a.Roles, c.Login.Project, in))
}

// rolesOpenConsole reports whether the roles in a project let their holder use an instance's console.
func rolesOpenConsole(roles []*Role, p ProjectID, in *Instance) bool {
	return slices.ContainsFunc(roles, func(r *Role) bool {
		return r.Name == RoleAdmin || (r.Name == RoleMember || r.IsOperator()) && p == in.Project
	})
}

// mayLookWithoutLogin judges a token from before command set 17. It must decide as older nodes do, so
// new cases belong in checkLogin.
func (t *tables) mayLookWithoutLogin(c *ConsoleToken, in *Instance) bool {
	u, ok := t.users.Get(c.User)
	if !ok || u.Disabled || u.PasswordSet > c.Created || t.domainOff(u.Domain) || t.domainOff(c.Domain) {
		return false
	}
	if t.federatedLoginEnded(c.User, t.meta.Time) {
		return false
	}
	if _, revoked := t.revocations.Get(c.Asked); revoked && c.Asked != "" {
		return false
	}
	if c.Credential != "" {
		if cred, ok := t.credentials.Get(c.Credential); !ok || cred.Expires != 0 && t.meta.Time >= cred.Expires {
			return false
		}
	}
	if c.Project != "" {
		if p, ok := t.projects.Get(c.Project); !ok || p.Disabled || t.domainOff(p.Domain) {
			return false
		}
	}
	roles := t.effective(t.rolesAt(c.User, Place{Project: c.Project, Domain: c.Domain}))
	if c.Trust != "" {
		grant, _ := t.trustGrant(c.Trust, t.meta.Time) // a trust that is no longer valid gives no roles
		roles = grant.Roles
	}
	return rolesOpenConsole(roles, c.Project, in) || t.operatesWithoutRole(c, in)
}

func (s instanceState) recordAction(o *RecordAction) ([]string, *Error) {
	if err := firstOf(
		checkText("The request", o.Request),
		checkOptionalID("Project", o.Project),
		checkID("User", o.User),
		checkName("The action", o.Action),
		checkName("The event", o.Event),
		checkLines("The failure", o.Failure, maxPropertyLen),
	); err != nil {
		return nil, err
	}
	in, ok := s.t.instances.Get(o.Instance)
	switch {
	case !ok:
		return nil, Errorf(NotFound, "Instance %s could not be found.", o.Instance)
	case in.Status.Task != TaskNone:
		return nil, Busy(o.Action, in.ID, in.Status.Task)
	}
	s.begin(in, o.Action, asked{o.Request, o.Project, o.User}, o.Event)
	result := resultSuccess
	if o.Failure != "" {
		result = resultError
	}
	s.endActions(in, result, o.Failure)
	return []string{string(in.ID)}, nil
}
