package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// typedByPerson reports whether this process is a command that a person typed. Tests that run commands
// within their own process replace it.
var typedByPerson = func() bool { return wasTyped(os.Getpid(), readProcess) && !replacesScript() }

// replacesScript reports whether a script has ended by running this program with exec, which leaves it
// the script's process group. bash and zsh put the program that they start into the variable _.
func replacesScript() bool {
	if !readProcess(os.Getppid()).isOneOf("bash", "-bash", "zsh", "-zsh") {
		return false
	}
	started, _ := os.Stat(os.Getenv("_"))
	self, _ := os.Stat("/proc/self/exe")
	return !os.SameFile(started, self)
}

// hostProcess is what /proc says about a process. It is zero for one that cannot be read.
type hostProcess struct {
	parent, group int
	args          []string
}

func readProcess(pid int) (p hostProcess) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	var state string
	if _, err := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &p.parent, &p.group); err != nil {
		return hostProcess{}
	}
	args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	p.args = strings.Split(strings.TrimSuffix(string(args), "\x00"), "\x00")
	return p
}

// wasTyped relies on job control: an interactive shell makes each command the leader of a process
// group, and a script leaves its commands in its own. sudo and su may start a new group in either case,
// so they stand for the command that they run.
func wasTyped(pid int, read func(pid int) hostProcess) bool {
	p := read(pid)
	parent := read(p.parent)
	if parent.isOneOf("sudo", "sudo-rs", "doas", "su", "runuser") {
		return wasTyped(p.parent, read)
	}
	return p.group == pid && !parent.runsScript()
}

func (p hostProcess) isOneOf(programs ...string) bool {
	return len(p.args) > 0 && slices.Contains(programs, filepath.Base(p.args[0]))
}

// runsScript reports whether the process is a shell that reads a file, which may have turned job
// control on with "set -m".
func (p hostProcess) runsScript() bool {
	if !p.isOneOf("sh", "bash", "dash", "ksh", "zsh") {
		return false
	}
	for _, arg := range p.args[1:] {
		if !strings.HasPrefix(arg, "-") {
			return true
		}
		if strings.ContainsAny(arg[1:], "-icsoO") { // What follows such an option need not be a script.
			break
		}
	}
	return false
}
