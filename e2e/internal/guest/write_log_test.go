package guest

import (
	"fmt"
	"testing"
)

// tells is the console of one boot that counts.
func tells(number, found int, id string, last int) string {
	text := fmt.Sprintf("KILONOVA-GUEST BOOT boot=%d count=%d id=%s records=%d\r\n", number, found, id, found)
	for n := found + 1; n <= last; n++ {
		text += fmt.Sprintf("count %d %s\r\n", n, id)
	}
	return text
}

func TestTestimony_JoinsConsolesOfSeveralHosts(t *testing.T) {
	const a, b, c = "0000aaaa", "0000bbbb", "0000cccc"
	first := tells(1, 0, a, 9)
	for name, tc := range map[string]struct {
		there, elsewhere string
		faults           int
	}{
		"it went on with all":               {first, tells(2, 9, b, 12), 0},
		"the last number was not printed":   {first, tells(2, 10, b, 12), 0},
		"it came back":                      {first + tells(3, 12, c, 15), tells(2, 9, b, 12), 0},
		"a boot died before it wrote":       {first + tells(2, 9, c, 9), tells(2, 9, b, 12), 0},
		"it moved with its memory":          {first, "count 10 0000aaaa\r\ncount 11 0000aaaa\r\n", 0},
		"it runs on where it moved from":    {first + "count 10 0000aaaa\r\n", "count 10 0000aaaa\r\ncount 11 0000aaaa\r\n", 1},
		"the log has lost the beginning":    {"count 10 0000cccc\r\n", tells(2, 9, b, 12), 0},
		"a write is lost":                   {first, tells(2, 8, b, 12), 1},
		"it runs at both places":            {first + tells(2, 9, c, 11), tells(2, 9, b, 12), 1},
		"it ran on after it began anew":     {tells(1, 0, a, 13), tells(2, 9, b, 12), 1},
		"it began with an old disk":         {first + tells(2, 9, c, 11), tells(1, 0, b, 2), 1},
		"the guest itself says that a lost": {first, "KILONOVA-GUEST LOST record 3 is not there, 9 is\r\n", 1},
	} {
		var heard WriteLog
		heard.Hear("node1", tc.there[:len(tc.there)/2])
		heard.Hear("node2", tc.elsewhere)
		heard.Hear("node1", tc.there)
		heard.Hear("node2", tc.elsewhere)
		if faults := heard.Violations(); len(faults) != tc.faults {
			t.Errorf("%s: %d faults, not %d: %q", name, len(faults), tc.faults, faults)
		}
	}
}

// A volume that one guest had after the other is told of as if it were the only disk of one guest.
func TestOfVolumes_AVolumeIsFollowedFromGuestToGuest(t *testing.T) {
	const first = "count 7 0000aaaa\r\nKILONOVA-GUEST VOLUME vol BOOT boot=1 count=0 id=0000bbbb records=0\r\nKILONOVA-GUEST VOLUME vol count 1 0000bbbb\r\n" +
		"KILONOVA-GUEST VOLUME other LOST x\r\nKILONOVA-GUEST VOLUME vol count 2 0000bbbb\r\n"
	for found, faults := range map[int]int{2: 0, 1: 1} {
		second := fmt.Sprintf("KILONOVA-GUEST VOLUME vol BOOT boot=2 count=%d id=0000cccc records=2\r\n", found)
		var heard WriteLog
		heard.Hear("node1", OfVolumes(first)["vol"])
		heard.Hear("node2", OfVolumes(second)["vol"])
		if got := heard.Violations(); len(got) != faults || heard.Last() != 2 {
			t.Errorf("the next guest found %d: %q; the last is %d", found, got, heard.Last())
		}
	}
	if c := ReadConsole(first); len(c.Alarms) != 0 || c.Count != 7 {
		t.Errorf("what is told of volumes is taken for the guest's own: %+v", c)
	}
}

// Two guests have a volume one after the other, and tell of it on their own hosts. It is known by its own name, with what both wrote, and what the second misses.
func TestTales_KnowAVolumeWhoeverHasIt(t *testing.T) {
	const id = "11111111-1111-4111-8111-111111111111"
	serial := SerialOf(id)
	var heard WriteLogs
	heard.HearVolumes("node1", "a", "KILONOVA-GUEST VOLUME "+serial+" BOOT boot=1 count=0 id=0000aaaa records=0\nKILONOVA-GUEST VOLUME "+serial+" count 1 0000aaaa\n"+
		"KILONOVA-GUEST VOLUME "+serial+" count 2 0000aaaa\n")
	if got := heard.Violations(serial); heard.Last(serial) != 2 || len(got) != 0 {
		t.Errorf("the first guest wrote %d: %q", heard.Last(serial), got)
	}
	heard.HearVolumes("node2", "b", "KILONOVA-GUEST VOLUME "+serial+" BOOT boot=2 count=1 id=0000bbbb records=1\n")
	if got := heard.Violations(serial); len(got) != 1 {
		t.Errorf("the second guest misses a record: %q", got)
	}
	if heard.Last("other") != 0 || heard.Violations("other") != nil || len(heard.Counts()) != 1 {
		t.Errorf("there are %v", heard.Counts())
	}
}
