package usertext

import (
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // for hosts without /usr/share/zoneinfo

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// irregularZoneWords are the words in the names of time zones that are not simply capitalized.
var irregularZoneWords = strings.Fields(`ACT CET CHAT CST6CDT EET EST EST5EDT GB GMT GMT0 HST IN LHI MET MST MST7MDT NSW NZ
	PRC PST8PDT ROC ROK SU UCT US UTC WET au es of
	BajaNorte BajaSur ComodRivadavia DeNoronha DumontDUrville EasterIsland McMurdo`)

var zoneWord = lazyregexp.New(`[a-z0-9]+`)

// TimeZone reads a name from the IANA time zone database, after Trim. The name may be in any case, and
// have spaces for underscores. Empty text is UTC. The result's String is the name to store.
func TimeZone(text string) (*time.Location, error) {
	typed := Trim(text)
	lower := strings.ToLower(strings.Join(strings.Fields(typed), "_"))
	if lower != "local" && lower != "localtime" { // those differ between hosts
		for _, name := range []string{zoneWord.ReplaceAllStringFunc(strings.ReplaceAll(lower, "_/_", "/"), spellZoneWord), typed} {
			if zone, err := time.LoadLocation(name); err == nil {
				return zone, nil
			}
		}
	}
	return nil, fmt.Errorf("the time zone %.80q is not known: use a name such as UTC or Europe/Berlin", text)
}

func spellZoneWord(word string) string {
	for _, irregular := range irregularZoneWords {
		if strings.EqualFold(word, irregular) {
			return irregular
		}
	}
	return strings.ToUpper(word[:1]) + word[1:]
}
