package libvirt

import (
	"context"
	"errors"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
)

const (
	jobPoll = 200 * time.Millisecond
	// abortTimeout bounds what is cleared away after the caller has given up.
	abortTimeout = 10 * time.Second
)

// job is the work that libvirt does on a domain.
type job struct {
	kind    rpc.DomainJobType
	op      rpc.DomainJobOperation
	numbers map[string]uint64
	errmsg  string
	lost    bool // see errLostBackup
}

// errLostBackup says that libvirt was killed while it began to copy a guest's disks. It holds on to that work, of which it knows nothing, as long as the guest
// is defined, and neither copies nor moves nor suspends it, and once it is off does not start it (libvirt 9.0, qemuProcessRecoverJob). Start does something about that.
var errLostBackup = errors.New("libvirtd was stopped while it was starting to copy this guest's disks, and cannot copy or migrate the guest until it has been powered off: hard reboot the server")

// lostBackup is how libvirt answers when it is asked for such work.
const lostBackup = "backup job data missing"

// jobOf asks for the work under way, or, with completed, for the last that ended.
func (d *Driver) jobOf(ctx context.Context, dom rpc.Domain, completed bool) (job, error) {
	flags := rpc.DomainGetJobStatsFlags(0)
	if completed {
		flags = rpc.DomainJobStatsCompleted | rpc.DomainJobStatsKeepCompleted
	}
	return ask(ctx, d.rpc, "get domain job status", func(l *rpc.Libvirt) (job, error) {
		kind, params, err := l.DomainGetJobStats(dom, flags)
		if fromLibvirt(err) && strings.Contains(err.Error(), lostBackup) {
			return job{kind: rpc.DomainJobUnbounded, op: rpc.DomainJobOperationStrBackup, lost: true}, nil
		}
		j := job{kind: rpc.DomainJobType(kind), numbers: map[string]uint64{}}
		for _, p := range params {
			switch v := p.Value.I.(type) {
			case uint64:
				j.numbers[p.Field] = v
			case int32:
				if p.Field == rpc.DomainJobOperationStr {
					j.op = rpc.DomainJobOperation(v)
				}
			case string:
				if p.Field == rpc.DomainJobErrmsg {
					j.errmsg = v
				}
			}
		}
		return j, err
	})
}

// endBackup aborts a backup job of libvirt, and waits until it is gone. Only a daemon of release 0.3.0
// or earlier can have started one.
func (d *Driver) endBackup(ctx context.Context, dom rpc.Domain) error {
	for asked := false; ; {
		on, err := d.active(ctx, dom)
		if err != nil || !on {
			return err
		}
		j, err := d.jobOf(ctx, dom, false)
		if err != nil || j.kind == rpc.DomainJobNone || j.op != rpc.DomainJobOperationStrBackup {
			return err
		}
		if j.lost {
			return errLostBackup
		}
		if !asked {
			err := tell(ctx, d.rpc, "abort backup", func(l *rpc.Libvirt) error { return l.DomainAbortJob(dom) })
			if err != nil && !hasCode(err, rpc.ErrOperationInvalid) { // it may have ended by itself
				return err
			}
			asked = true
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(jobPoll):
		}
	}
}
