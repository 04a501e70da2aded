package hostsystem

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/supportbundle"
)

// MaxLogLines is the most that Log returns.
const MaxLogLines = 5000

// syslogLine matches a line of syslog, and captures the program that has written it.
var syslogLine = lazyregexp.New(`^[^:]*:\d\d:\S* \S+ ([\w-]+)[\[:]`)

// Log returns the last lines of Kilonova and libvirt, or else of the kernel, from the journal or from
// syslog. Other services stay out, because their logs can hold the host's secrets. The lines are
// redacted like those of a support bundle.
func (h *Host) Log(ctx context.Context, count int, kernel bool) ([]string, error) {
	if h.Unmanaged {
		return nil, errUnmanaged
	}
	count = min(count, MaxLogLines)
	programs, filter := []string{"kilonova", "libvirtd", "virtqemud"}, []string{"--unit=kilonova*", "--unit=libvirtd", "--unit=virtqemud"}
	if kernel {
		programs, filter = []string{"kernel"}, []string{"_TRANSPORT=kernel"}
	}
	if _, err := os.Stat(h.Root + "/run/systemd/journal"); err == nil {
		out, err := h.run(ctx, append([]string{"journalctl", "--lines=" + strconv.Itoa(count), "--quiet", "--no-hostname", "--output=short-iso"}, filter...)...)
		return redactedLines(out), err
	}
	if _, err := os.Stat(h.Root + "/var/log/syslog"); err != nil {
		return nil, errors.New("the host has neither a journal nor /var/log/syslog")
	}
	out, err := h.run(ctx, "tail", "--lines=50000", h.Root+"/var/log/syslog")
	lines := slices.DeleteFunc(strings.Split(out, "\n"), func(line string) bool {
		match := syslogLine.FindStringSubmatch(line)
		return match == nil || !slices.Contains(programs, match[1])
	})
	return redactedLines(strings.Join(lines[max(0, len(lines)-count):], "\n")), err
}

func redactedLines(text string) []string {
	text = string(supportbundle.Redact([]byte(text)))
	return slices.AppendSeq([]string{}, strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' }))
}
