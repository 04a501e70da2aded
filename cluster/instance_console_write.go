package cluster

import "github.com/tidwall/btree"

// consoleTables holds console tokens.
type consoleTables struct {
	consoleTokens btree.Map[string, *ConsoleToken] // hash in hexadecimal digits
	consoleUntil  btree.Map[string, string]        // time of expiry, hash
	consoleOf     btree.Map[string, string]        // instance, time of creation, hash
}

func (consoleTables) commands() []commandDef {
	return []commandDef{
		op("AddConsoleToken", instanceState.addConsoleToken).
			guards(ungated, keepsCopies, ignoresLock),
		op("UseConsoleToken", instanceState.useConsoleToken).
			guards(ungated, keepsCopies, noServer),
	}
}

func (consoleTables) tables() []tableDef {
	return []tableDef{
		stored(40, func(t *tables) *btree.Map[string, *ConsoleToken] { return &t.consoleTokens }, instanceState.putConsoleToken),
		derived("console tokens by time", func(t *tables) *btree.Map[string, string] { return &t.consoleUntil }),
		derived("console tokens of instances", func(t *tables) *btree.Map[string, string] { return &t.consoleOf }),
	}
}

func consoleKey(h Hash) string { return h.String() }

func consoleUntilKey(t *ConsoleToken) string {
	return key(sortable(uint64(t.Expires)), consoleKey(t.Hash))
}

func consoleOfKey(t *ConsoleToken) string {
	return key(string(t.Instance), sortable(uint64(t.Created)), consoleKey(t.Hash))
}

// putConsoleToken stores a token. Nothing but Used ever changes.
func (s instanceState) putConsoleToken(t *ConsoleToken) {
	k := consoleKey(t.Hash)
	s.t.consoleTokens.Set(k, t)
	s.t.consoleUntil.Set(consoleUntilKey(t), k)
	s.t.consoleOf.Set(consoleOfKey(t), k)
}

func (s instanceState) dropConsoleToken(t *ConsoleToken) {
	s.t.consoleTokens.Delete(consoleKey(t.Hash))
	s.t.consoleUntil.Delete(consoleUntilKey(t))
	s.t.consoleOf.Delete(consoleOfKey(t))
}
