package haproxy

import (
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	socketTimeout  = 5 * time.Second
	maxAnswerBytes = 1 << 20

	// serversPerLine keeps a line of commands shorter than HAProxy's buffer of 16 KiB.
	serversPerLine = 100
)

// command sends one line to HAProxy's socket, and returns the answer.
func (p *Process) command(line string) (string, error) {
	dir, err := os.Open(p.dir) // the socket's own path may be too long for an address
	if err != nil {
		return "", err
	}
	defer dir.Close()
	conn, err := net.DialTimeout("unix", fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), socketName), socketTimeout)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(socketTimeout)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(conn, line+"\n"); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(io.LimitReader(conn, maxAnswerBytes))
	return string(answer), err
}

// identify returns the process that answers on the socket and the version of its configuration, or
// zero values.
func (p *Process) identify() (pid int, version string) {
	info, _ := p.command("show info")
	for line := range strings.Lines(info) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), ": "); name {
		case "Pid":
			pid, _ = strconv.Atoi(value)
		case "description":
			version = value
		}
	}
	if !runsIn(p.dir, pid) {
		return 0, ""
	}
	return pid, version
}

// awaitVersion is identify after a reload. The old process shares the socket, and may answer until it
// has handled its signal.
func (p *Process) awaitVersion(want string) (pid int, version string) {
	for end := time.Now().Add(socketTimeout); ; time.Sleep(10 * time.Millisecond) {
		if pid, version = p.identify(); version == want || time.Now().After(end) {
			return pid, version
		}
	}
}

// setHealth takes failed members out with their connections, and puts the others back. A process
// with an older configuration ignores the servers that it does not have.
func (p *Process) setHealth(c *config, failed []string) error {
	if p.pid == 0 {
		return nil
	}
	changed := map[string]bool{}
	for server, member := range c.servers {
		_, down := slices.BinarySearch(failed, member)
		if was, known := p.down[server]; !known || was != down {
			changed[server] = down
		}
	}
	for servers := range slices.Chunk(slices.Sorted(maps.Keys(changed)), serversPerLine) {
		var commands []string
		for _, server := range servers {
			if changed[server] {
				commands = append(commands, "disable server "+server, "shutdown sessions server "+server)
			} else {
				commands = append(commands, "enable server "+server)
			}
		}
		if _, err := p.command(strings.Join(commands, ";")); err != nil {
			clear(p.down)
			return fmt.Errorf("tell HAProxy the health of members: %w", err)
		}
	}
	maps.Copy(p.down, changed)
	return nil
}

// RequestErrors returns how many bad requests each listener has had since the last reload, by the
// spec.Token of its ID. It is empty if HAProxy does not answer.
func (p *Process) RequestErrors() map[string]int64 {
	const errorsColumn = 12 // "ereq"
	counts := map[string]int64{}
	if p.pid == 0 {
		return counts
	}
	frontends, _ := p.command("show stat -1 1 -1")
	for line := range strings.Lines(frontends) {
		if columns := strings.Split(line, ","); len(columns) > errorsColumn {
			counts[columns[0]], _ = strconv.ParseInt(columns[errorsColumn], 10, 64)
		}
	}
	return counts
}
