package vmimport

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// maxPassedOver is how many settings the plan names for one machine.
const maxPassedOver = 100

// PassOver records a setting that the import does not apply. Give its name and not its value, which
// may be a password.
func (m *Machine) PassOver(name string) {
	if name = fmt.Sprintf("%.80s", name); len(m.PassedOver) == maxPassedOver {
		m.PassedOver = append(m.PassedOver, "and more")
	} else if len(m.PassedOver) < maxPassedOver && !slices.Contains(m.PassedOver, name) {
		m.PassedOver = append(m.PassedOver, name)
	}
}

// LeaveMedium notes the medium of a CD-ROM or floppy drive, unless its name is empty.
func (m *Machine) LeaveMedium(name string) {
	if name != "" {
		m.Warn("The removable medium %.200s is left behind.", name)
	}
}

// anyOf matches the whole of a name, in any case, with one of the patterns between spaces.
func anyOf(patterns string) func(name string) bool {
	return lazyregexp.New(`(?i)^(?:` + strings.Join(strings.Fields(patterns), "|") + `)$`).MatchString
}

var isOn, isOff = anyOf("1 true yes on"), anyOf("0 false no off")

// aside returns a detail in parentheses, or nothing if it is empty.
func aside(label, detail string) string {
	if detail == "" {
		return ""
	}
	return fmt.Sprintf(" (%s%.200s)", label, detail)
}

// nameLosses notes each fact of the machine that a server cannot express.
func (m *Machine) nameLosses() {
	m.nameFirmwareLosses()
	if m.LocalClock && !m.Windows {
		m.Warn("Its hardware clock changes from local time to UTC.")
	} else if m.Windows {
		m.Warn("Its hardware clock gets the time zone of its new host. If Windows uses another, " +
			"import it stopped, and set the server's time zone before its first start.")
	}
	if len(m.BootsFirst) > 0 {
		m.Warn("It boots from its disk, and no longer tries %.200s first.", strings.Join(m.BootsFirst, " and "))
	}
	if len(m.PassedOver) > 0 {
		m.Warn("These settings are not imported: %s.", strings.Join(m.PassedOver, ", "))
	}
}
