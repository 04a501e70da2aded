package crashpoint

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// runSchedule runs made-up cases in waves of ten, each of which takes a minute.
func runSchedule(t *testing.T, s *Schedule, budget time.Duration, injects Joins) (summary string, err error) {
	synctest.Test(t, func(*testing.T) {
		if budget > 0 {
			s.Deadline = time.Now().Add(budget)
		}
		s.Joins = func(_ Case, wave []Case) bool { return len(wave) < 10 }
		s.Add(All(dryRunHits(), "kill"))
		for wave, _ := s.Next(); wave != nil; wave, _ = s.Next() {
			time.Sleep(time.Minute)
			for _, c := range wave {
				s.Record(c, injects(c, wave))
			}
		}
	})
	return s.Result()
}

// One case is never reached, and all others only when they run alone. That one needs a reason.
func TestSchedule_FailsForAMissUnlessItIsDeclared(t *testing.T) {
	const name = "operation 2: kill 2*place 3 at home"
	injects := func(c Case, wave []Case) bool { return len(wave) == 1 && c.String() != name }
	_, err := runSchedule(t, &Schedule{Unreachable: []Unreachable{{"place 4", "another point"}}}, 0, injects)
	if err == nil || !strings.HasPrefix(err.Error(), name) || strings.Contains(err.Error(), "\n") {
		t.Errorf("without a reason: %v", err)
	}
	summary, err := runSchedule(t, &Schedule{Unreachable: []Unreachable{{"place 3", "a race"}}}, 0, injects)
	if err != nil || !strings.HasSuffix(summary, " 1 declared unreachable\n"+name+": a race") {
		t.Errorf("with a reason: %s, %v", summary, err)
	}
}

// A sample ends at its deadline. It fails if most of its faults were not injected.
func TestSchedule_SampleEndsAtItsDeadline(t *testing.T) {
	summary, err := runSchedule(t, &Schedule{}, 150*time.Second, func(Case, []Case) bool { return true })
	if err != nil || !strings.HasPrefix(summary, "30 faults injected in 3 waves") {
		t.Errorf("%s, %v", summary, err)
	}
	if summary, err := runSchedule(t, &Schedule{}, 150*time.Second, func(c Case, wave []Case) bool { return c == wave[0] }); err == nil {
		t.Errorf("it passed with %s", summary)
	}
}
