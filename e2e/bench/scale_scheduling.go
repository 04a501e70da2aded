package main

import (
	"fmt"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
)

// Hundreds of nodes on one machine take CPU time from each other, which hosts do not. These two
// settings of the kernel's scheduler limit that.
const (
	// Go's runtime polls every 20 µs while a process has work. That is a third of an idle node's CPU
	// time, and more when the process has to wait for a CPU.
	crowdedTimerSlack = 2 * time.Millisecond
	defaultTimerSlack = 50 * time.Microsecond // Linux's

	// backgroundNice is the priority of the nodes that neither are in Raft nor get requests.
	backgroundNice = 15
)

// setTimerSlack lets timers expire that much later, in this process and in those that it starts
// from now on.
func setTimerSlack(slack time.Duration) error {
	if _, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(slack), 0); errno != 0 {
		return fmt.Errorf("set the timer slack: %w", errno)
	}
	return nil
}

// lowerPriority lets the other nodes run before this one.
func lowerPriority(n *localcluster.Node) error {
	if err := unix.Setpriority(unix.PRIO_PGRP, n.Process().Pid, backgroundNice); err != nil {
		return fmt.Errorf("lower the priority of %s: %w", n.Name, err)
	}
	return nil
}
