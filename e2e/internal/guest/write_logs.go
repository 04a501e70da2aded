package guest

import "sync"

// WriteLogs holds write logs by name: of guests, or of volumes by serial number. The zero value is
// empty. It is safe for concurrent use.
type WriteLogs struct {
	mu  sync.Mutex
	all map[string]*WriteLog
}

// Hear takes in what a host's console log tells of one, as WriteLog.Hear does.
func (t *WriteLogs) Hear(of, host, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.log(of).Hear(host, text)
}

// log finds or creates a log. t.mu is held.
func (t *WriteLogs) log(of string) *WriteLog {
	if t.all == nil {
		t.all = map[string]*WriteLog{}
	}
	if t.all[of] == nil {
		t.all[of] = &WriteLog{}
	}
	return t.all[of]
}

// HearVolumes takes in what the console log of a guest tells of its volumes.
func (t *WriteLogs) HearVolumes(host, guest, text string) {
	for serial, told := range OfVolumes(text) {
		t.Hear(serial, host+", guest "+guest, told)
	}
}

// Last is the last number that one has written; 0: none.
func (t *WriteLogs) Last(of string) int { return t.Counts()[of] }

// Counts gives the last number of each that was heard.
func (t *WriteLogs) Counts() map[string]int {
	t.mu.Lock()
	defer t.mu.Unlock()
	counts := map[string]int{}
	for of, one := range t.all {
		counts[of] = one.Last()
	}
	return counts
}

// Violations lists the lost acknowledged writes and the concurrent writers of one log.
func (t *WriteLogs) Violations(of string) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if one := t.all[of]; one != nil {
		return one.Violations()
	}
	return nil
}

// ExpectWriteErrors sets whether the failed writes that are heard from now on were injected.
func (t *WriteLogs) ExpectWriteErrors(of string, expect bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.log(of).writeErrors = expect
}
