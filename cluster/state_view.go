package cluster

// View is an immutable snapshot of the state at one log index. The records that its methods return
// are shared, so Clone one before changing it.
type View struct {
	// tables holds a *tables. Its type is hidden because the compiler instantiates every generic table
	// again in each package that can see it, which takes seconds for each. For the same reason, no
	// method of an exported type may have a table in its signature.
	tables any
}

// tablesOf returns the tables of a view. The zero View is empty.
func tablesOf(v *View) *tables {
	t, ok := v.tables.(*tables)
	if !ok {
		t = emptyTables()
	}
	return t
}

// emptyTables is not inlined, so that tablesOf uses up the inlining budget of View's methods. A
// method that was inlined in another package would show it the tables. Methods that only return a
// closure stay within the budget, so they have a directive of their own.
//
//go:noinline
func emptyTables() *tables { return new(tables) }

// Index is the log index of the last entry that the view holds.
func (v *View) Index() uint64 { return tablesOf(v).meta.Index }

// Remembers tells whether a command of this ID and digest would be answered with the remembered result of an earlier one.
func (v *View) Remembers(id RequestID, digest Hash) bool {
	o, ok := tablesOf(v).requests.Get(id)
	return ok && o.isOf(digest)
}

// Time is the time of the newest command that the view holds.
func (v *View) Time() Time { return tablesOf(v).meta.Time }
