package crashpoint

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"time"
)

// Joins reports whether a case can run beside those of a wave that is not empty.
type Joins func(c Case, wave []Case) bool

// Waves deals cases into groups that run at the same time. Earlier cases come first.
func Waves(cases []Case, joins Joins) (all [][]Case) {
	for len(cases) > 0 {
		var wave []Case
		wave, cases = takeWave(cases, len(cases), joins)
		all = append(all, wave)
	}
	return all
}

func takeWave(cases []Case, most int, joins Joins) (wave, rest []Case) {
	for _, c := range cases {
		if len(wave) == 0 || len(wave) < most && joins(c, wave) {
			wave = append(wave, c)
		} else {
			rest = append(rest, c)
		}
	}
	return wave, rest
}

// Matching returns the cases whose names match a regular expression.
func Matching(cases []Case, pattern string) []Case {
	chosen := regexp.MustCompile(pattern)
	return slices.DeleteFunc(slices.Clone(cases), func(c Case) bool { return !chosen.MatchString(c.String()) })
}

// Unreachable declares cases that a test cannot reach at will, although a dry run may.
type Unreachable struct {
	Pattern string // a regular expression for the names of the cases
	Reason  string
}

// waveLimits is the largest wave of each attempt at a case. The usual cause of a miss is that another
// case's fault has ended the operation early or reset the count of hits, so the last ones run alone.
var waveLimits = [...]int{100, 6, 3, 1, 1}

// firstAlone is the first attempt that runs alone. Only then does a declared reason count.
const firstAlone = 3

// Schedule hands out waves until the fault of every case has been injected.
type Schedule struct {
	Joins       Joins
	Unreachable []Unreachable

	// Deadline, if set, makes the run a sample. Only the first wave may start later, and the cases
	// that are still waiting for an attempt then are not part of the sample.
	Deadline time.Time

	mu       sync.Mutex
	waiting  [len(waveLimits)][]Case // by attempt
	misses   map[Case]int
	waves    int
	injected int
	excused  []string
	missed   []error
}

// Add appends cases in the order in which they are to run.
func (s *Schedule) Add(cases []Case) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting[0] = append(s.waiting[0], cases...)
}

// Pending reports whether Next has a wave.
func (s *Schedule) Pending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nextAttempt() >= 0
}

func (s *Schedule) nextAttempt() int {
	if s.waves > 0 && !s.Deadline.IsZero() && time.Now().After(s.Deadline) {
		return -1
	}
	return slices.IndexFunc(s.waiting[:], func(cases []Case) bool { return len(cases) > 0 })
}

// Next returns a wave and its name, or nil. Record may add more, so its caller has to ask again.
func (s *Schedule) Next() (wave []Case, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	attempt := s.nextAttempt()
	if attempt < 0 {
		return nil, ""
	}
	wave, s.waiting[attempt] = takeWave(s.waiting[attempt], waveLimits[attempt], s.Joins)
	s.waves++
	return wave, fmt.Sprintf("wave %d with %d cases left", s.waves, len(slices.Concat(s.waiting[:]...)))
}

// Record notes whether the fault of a case was injected.
func (s *Schedule) Record(c Case, injected bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if injected {
		s.injected++
		return
	}
	if s.misses == nil {
		s.misses = map[Case]int{}
	}
	s.misses[c]++
	declared := slices.IndexFunc(s.Unreachable, func(u Unreachable) bool { return regexp.MustCompile(u.Pattern).MatchString(c.String()) })
	switch n := s.misses[c]; {
	case n > firstAlone && declared >= 0:
		s.excused = append(s.excused, fmt.Sprintf("%s: %s", c, s.Unreachable[declared].Reason))
	case n < len(waveLimits):
		s.waiting[n] = append(s.waiting[n], c)
	default:
		s.missed = append(s.missed, fmt.Errorf("%s: %d attempts did not reach the point, and it is not declared unreachable", c, n))
	}
}

// Result summarizes the run. Its error names each case that was neither injected nor declared unreachable.
func (s *Schedule) Result() (summary string, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	untried, unrepeated := len(s.waiting[0]), len(slices.Concat(s.waiting[1:]...))
	summary = fmt.Sprintf("%d faults injected in %d waves, %d cases not run, %d missed and not repeated, %d declared unreachable",
		s.injected, s.waves, untried, unrepeated, len(s.excused))
	for _, line := range s.excused {
		summary += "\n" + line
	}
	err := errors.Join(s.missed...)
	switch {
	case s.Deadline.IsZero() && untried+unrepeated > 0:
		err = errors.Join(err, fmt.Errorf("%d cases were left", untried+unrepeated))
	case s.injected <= unrepeated:
		err = errors.Join(err, fmt.Errorf("only %d faults were injected", s.injected))
	}
	return summary, err
}
