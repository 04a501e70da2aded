package restore

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file makes a panic the fault of one standby. Another cluster's data decides what a pass does, and the state
// keeps that data, so the panic would otherwise stop each leader in turn. A pass tries every command on a fork, so
// it also meets a panic of Apply before that command is in the log.

func panicProblems(cause any) []cluster.StandbyProblem {
	return cluster.StoredProblems([]cluster.StandbyProblem{{Reason: fmt.Sprintf("An internal error has stopped the standby: %v", cause)}})
}

// reportPanic is deferred in a pass. It ends an activation, and sets an error with the stack for the log.
func reportPanic(commit Commit, sb *cluster.Standby, err *error) {
	cause := recover()
	if cause == nil {
		return
	}
	*err = fmt.Errorf("advance standby %s: panic: %v\n%s", sb.ID, cause, debug.Stack())
	report := &cluster.ReportStandby{ID: sb.ID, Problems: panicProblems(cause)}
	if sb.Activating() {
		report.Activation, report.Ended = sb.Activation.Number, true
	} else if slices.Equal(report.Problems, sb.Problems) {
		return
	}
	_, failure := commit(report)
	*err = errors.Join(*err, failure)
}

// catchPanic is deferred in a trial.
func (t *Trial) catchPanic() {
	if cause := recover(); cause != nil {
		t.Problems = panicProblems(cause)
	}
}
