package sanpools_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node/loop"
)

// dyingLVM logs each change of the metadata with the holder of the lock. When the count in the file "left" runs
// out, the node dies with that change, before or after it.
const dyingLVM = `#!/bin/sh
cd "$(dirname "$0")"
case "$*" in *--readonly*) exec %[1]s "$@";; esac
[ ! -e dead ] || exit 9
echo "$1 $(cat holder)" >>changes
left=$(($(cat left) - 1)); echo $left >left
[ $left != 0 ] || { touch dead; [ ! -e after ] || %[1]s "$@"; exit 9; }
exec %[1]s "$@"
`

// dyingNode is the cluster as a node sees it, which proposes nothing once it is dead.
type dyingNode struct {
	loop.Cluster
	dir string
}

func (n dyingNode) Propose(ctx context.Context, c cluster.Command) (cluster.Result, error) {
	if _, err := os.Stat(n.dir + "/dead"); err == nil {
		return cluster.Result{}, errors.New("the daemon is dead")
	}
	res, err := n.Cluster.Propose(ctx, c)
	if o, ok := c.Op.(*cluster.HoldSAN); ok && o.Hold.Name == cluster.SANMetadata && len(res.IDs) > 0 {
		err = errors.Join(err, os.WriteFile(n.dir+"/holder", []byte(o.Hold.Node), 0o600))
	} else if o, ok := c.Op.(*cluster.ReleaseSAN); ok && o.Hold.Name == cluster.SANMetadata && res.Err == nil {
		err = errors.Join(err, os.WriteFile(n.dir+"/holder", nil, 0o600))
	}
	return res, err
}

// A daemon dies with the lock, before and after each change of the metadata. The next one finds every volume
// and snapshot whole, and finishes the step. Nothing changes the metadata without the lock.
func TestCrash_AtEachChangeOfTheMetadata(t *testing.T) {
	testenv.OnlyLong(t)
	for _, when := range []string{"before", "after"} {
		t.Run(when, func(t *testing.T) { crashAtEachChange(t, when) })
	}
}

func crashAtEachChange(t *testing.T, when string) {
	s, dir := newArray(t), t.TempDir()
	lvm, err := exec.LookPath("lvm")
	s.must(errors.Join(err, os.WriteFile(dir+"/lvm", fmt.Appendf(nil, dyingLVM, lvm), 0o700), os.WriteFile(filepath.Join(dir, when), nil, 0o600)))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	h, stop := &history{ctx: t.Context(), want: map[string][]byte{}}, func() {}
	restart := func() {
		stop()
		os.Remove(dir + "/dead")
		s.must(os.WriteFile(dir+"/left", []byte("0"), 0o600))
		h.pool, stop = s.startWith(s.Node.ID, dyingNode{s.Backend, dir})
	}
	restart()
	s.fillWithOldData()
	crashes := 0
	for _, step := range story {
		for attempt := 2; ; attempt++ { // A step that is repeated may skip what is done, so each count comes twice.
			left := attempt / 2
			s.must(os.WriteFile(dir+"/left", []byte(strconv.Itoa(left)), 0o600))
			dead := false
			s.eventually(step.name, func() error {
				err := step.do(h)
				if _, alive := os.Stat(dir + "/dead"); alive == nil {
					dead, err = true, nil
				}
				return err
			})
			if !dead {
				break
			}
			crashes++
			if restart(); step.name != "grow" { // That has either size until it ends.
				s.check(h.pool, h, fmt.Sprintf("crash %d in %s", left, step.name))
			}
		}
		s.must(os.WriteFile(dir+"/left", []byte("0"), 0o600))
		s.check(h.pool, h, step.name)
	}
	s.must(h.remove("clone"))
	s.eventually("the pool is empty", func() error { return h.tidy(0) })
	changes, err := os.ReadFile(dir + "/changes")
	s.must(err)
	for change := range strings.Lines(string(changes)) {
		if !strings.HasSuffix(change, " "+string(s.Node.ID)+"\n") {
			t.Errorf("a change without the lock: %s", change)
		}
	}
	if t.Logf("%d crashes", crashes); crashes < len(story) {
		t.Error("too few changes were interrupted")
	}
}
