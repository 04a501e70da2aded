package main

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// serialTTY is where orders come from. What is printed there goes to the console's log as well.
func serialTTY() string {
	if strings.Contains(fact("/proc/cmdline"), "console=hvc0") { // A PVH guest of Xen has no serial port.
		return "/dev/hvc0"
	}
	return "/dev/ttyS0"
}

// listen carries out what comes in on the serial console. An order is a line "do NAME COMMAND": the shell runs the command,
// and each line that it prints comes back as "SAID NAME ...", and at last "DONE NAME status=0". "leave" powers off.
func (h *heart) listen() {
	in, err := os.OpenFile(serialTTY(), os.O_RDONLY|syscall.O_NOCTTY, 0)
	if err != nil {
		h.say("DEAF %v", err)
		return
	}
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		order := strings.TrimSpace(lines.Text())
		if order == "leave" {
			h.askToLeave()
			continue
		}
		if duration, ok := strings.CutPrefix(order, "time-writes "); ok {
			if err := h.timeWrites(duration); err != nil {
				h.say("TIMED %v", err)
			}
		}
		rest, ok := strings.CutPrefix(order, "do ")
		if !ok {
			continue
		}
		name, command, _ := strings.Cut(rest, " ")
		h.obey(name, command)
	}
}

func (h *heart) obey(name, command string) {
	if arguments, ok := strings.CutPrefix(command, "discard-half "); ok {
		status := 0
		if err := discardHalf(arguments); err != nil {
			status = 1
			h.say("SAID %s %v", name, err)
		}
		h.say("DONE %s status=%d", name, status)
		return
	}
	tools()
	cmd := exec.Command("/bin/sh", "-c", command)
	said, _ := cmd.CombinedOutput()
	for line := range strings.Lines(string(said)) {
		h.say("SAID %s %s", name, strings.TrimRight(line, "\r\n"))
	}
	h.say("DONE %s status=%d", name, cmd.ProcessState.ExitCode())
}
