package disks

import (
	"fmt"
	"time"
)

// job is the input of one run.
type job struct {
	Parent string // the mount namespace of the test, which the worker must not be in
	Seed   uint64
	Script []string // the steps to replay; nil: they are generated from the seed
	Sites  bool     // the run has two sites (sites.go) instead of one cluster

	// Unmet lists for each action those that earlier runs have not paired it with. The generator favours them.
	Unmet map[string][]string

	Trace bool // write every step, its answer and the nodes' logs to the trace file
}

// result is the output of one run.
type result struct {
	Seed     uint64
	Script   []string        // the steps that were taken
	Effects  map[string]bool // by name, each action that was tried, and whether it ever took effect
	Pairs    [][2]string     // the actions that took effect on the same server
	Commands []string        // the kinds of command that were committed
	Flushes  int
	Counts   map[string]int // how often each excuse applied, and each rare event happened (counts.go)
	Virtual  time.Duration
	Broken   *violation // nil: every check held
}

// check names a promise of the cluster.
type check string

const (
	checkLost        check = "a flushed write is on no device"
	checkOlder       check = "a guest read older data"
	checkAbandoned   check = "a guest read data that was abandoned"
	checkNotReplaced check = "a guest read data that a command should have replaced"
	checkBackupGone  check = "a backup that nobody deleted cannot be restored"
	checkMixed       check = "a guest read a disk that never existed"
	checkReplica     check = "a current replica lacks a flushed write"
	checkProtection  check = "a command has left a server with less protection"
	checkBackup      check = "an available backup lacks a flushed write"
	checkStatus      check = "the status has promised too much"
	checkHidden      check = "the status hides a problem"
	checkNoReturn    check = "a server does not return by itself"
	checkKey         check = "a volume is opened with the wrong key"
	checkRefused     check = "a command that must succeed has failed"
	checkTwice       check = "a guest runs twice"
	checkWriters     check = "a disk has two writers"
	checkDeadEnd     check = "no command that the status names helps"
	checkStandbyLags check = "a standby does not catch up"
	checkStandbyCopy check = "a standby is not its backup"
	checkCrash       check = "the run did not finish"
)

// violation is a check that failed.
type violation struct {
	Check check
	What  string
}

func (v *violation) Error() string { return fmt.Sprintf("%s: %s", v.Check, v.What) }
