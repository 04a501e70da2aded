package san

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

const (
	// registrantsOnly is the type "write exclusive, registrants only". Every registered path may write, and
	// whoever preempts the holder takes the reservation over. With "all registrants", tgt goes on using the
	// holder's freed record instead.
	registrantsOnly = "--prout-type=5"

	// The exit statuses of sg_persist, from sg3_utils(8).
	illegalRequest      = 5
	unitAttention       = 6
	invalidOpcode       = 9
	reservationConflict = 24
)

var listedKey = lazyregexp.New(`(?m)^\s+0x([0-9a-f]{1,16})\s*$`)

// Reservations works on the persistent reservations of a SCSI LUN, over those of its paths that are up.
// A key is 16 hexadecimal digits.
type Reservations struct {
	LUN   *LUN
	Guard Guard
}

// ErrNoPath means that all paths are down.
var ErrNoPath = errors.New("no path to the LUN is up")

// ErrNoReservations means that a LUN has none to read, unlike every other failure to read them.
var ErrNoReservations = errors.New("the LUN has no SCSI persistent reservations")

// persist opens the device read-only. Otherwise udev would probe it again after each command.
func (r Reservations) persist(ctx context.Context, p Path, args ...string) (out string, err error) {
	for range 4 { // The array reports each change by another host once, in place of running a command.
		if out, err = run(ctx, r.Guard, "sg_persist", append(args, "--no-inquiry", "--readonly", "--device=/dev/"+p.Device)...); statusOf(err) != unitAttention {
			break
		}
	}
	if statusOf(err) == invalidOpcode {
		err = ErrNoReservations
	}
	return out, err
}

// onAny returns the output of the first path that accepts a command.
func (r Reservations) onAny(ctx context.Context, args ...string) (out string, err error) {
	if r.LUN.NVMe {
		return "", ErrNoReservations
	}
	err = ErrNoPath
	for _, p := range r.LUN.Paths {
		if p.Up {
			if out, err = r.persist(ctx, p, args...); err == nil {
				break
			}
		}
	}
	return out, err
}

func (r Reservations) onEach(do func(Path) error) error {
	if r.LUN.NVMe {
		return errors.New("reservations on NVMe are not supported")
	}
	var errs []error
	for _, p := range r.LUN.Paths {
		if p.Up {
			errs = append(errs, do(p))
		}
	}
	if len(errs) == 0 {
		return ErrNoPath
	}
	return cmp.Or(errs...) // The paths usually fail alike.
}

// Keys lists the registered keys, each once.
func (r Reservations) Keys(ctx context.Context) (keys []string, err error) {
	out, err := r.onAny(ctx, "--in", "--read-keys")
	if statusOf(err) == illegalRequest {
		return nil, ErrNoReservations
	}
	if err == nil && !strings.Contains(out, "PR generation=") {
		err = fmt.Errorf("read the keys: sg_persist printed %.100q", out)
	}
	for _, m := range listedKey.FindAllStringSubmatch(out, -1) {
		keys = append(keys, fmt.Sprintf("%016s", m[1]))
	}
	slices.Sort(keys)
	return slices.Compact(keys), err
}

// Register gives each path a key in place of any other.
func (r Reservations) Register(ctx context.Context, key string) error {
	return r.onEach(func(p Path) error { return r.register(ctx, p, "--register-ignore", "--param-sark=0x"+key) })
}

// register asks the array to keep keys and reservation through a power loss, if the array can.
func (r Reservations) register(ctx context.Context, p Path, args ...string) error {
	_, err := r.persist(ctx, p, slices.Concat(args, []string{"--out", "--param-aptpl"})...)
	if err != nil && statusOf(err) != reservationConflict {
		_, err = r.persist(ctx, p, append(args, "--out")...)
	}
	return err
}

// Reserve reserves the LUN, unless any key has.
func (r Reservations) Reserve(ctx context.Context, key string) error {
	if r.Reserved(ctx) {
		return nil
	}
	_, refusal := r.onAny(ctx, "--out", "--reserve", "--param-rk=0x"+key, registrantsOnly)
	if err := r.checkReserved(ctx); err != nil {
		return errors.Join(err, refusal)
	}
	return nil
}

// Release ends the reservation if one of this host's paths holds it. The keys stay.
func (r Reservations) Release(ctx context.Context, key string) error {
	return r.onEach(func(p Path) error {
		_, err := r.persist(ctx, p, "--out", "--release", "--param-rk=0x"+key, registrantsOnly)
		return err
	})
}

// Reserved reports whether the array says that only registered paths may write.
func (r Reservations) Reserved(ctx context.Context) bool { return r.checkReserved(ctx) == nil }

func (r Reservations) checkReserved(ctx context.Context) error {
	out, err := r.onAny(ctx, "--in", "--read-reservation")
	if err == nil && !strings.Contains(out, "Write Exclusive, registrants only") {
		err = errors.New("the array does not keep the reservation")
	}
	return err
}

// Registered reports whether every path has the key. It replaces the key with itself, which the array
// refuses on a path that lacks it.
func (r Reservations) Registered(ctx context.Context, key string) (bool, error) {
	all := true
	err := r.onEach(func(p Path) error {
		err := r.register(ctx, p, "--register", "--param-rk=0x"+key, "--param-sark=0x"+key)
		if statusOf(err) == reservationConflict {
			all, err = false, nil
		}
		return err
	})
	return all, err
}

// Unregister takes the key from each path.
func (r Reservations) Unregister(ctx context.Context) error {
	return r.onEach(func(p Path) error {
		_, err := r.persist(ctx, p, "--out", "--register-ignore", "--param-sark=0")
		return err
	})
}

// Preempt removes another host's key, and reads back that it is gone and that the LUN is reserved. Writes
// that the array has accepted may still complete, for at most the LUN's Timeout.
func (r Reservations) Preempt(ctx context.Context, own, victim string) error {
	_, refusal := r.onAny(ctx, "--out", "--preempt", "--param-rk=0x"+own, "--param-sark=0x"+victim, registrantsOnly)
	keys, err := r.Keys(ctx) // A key that is gone already is refused.
	if err != nil || slices.Contains(keys, victim) || !slices.Contains(keys, own) {
		return errors.Join(errors.New("the array has not removed the key"), refusal, err)
	}
	return r.checkReserved(ctx)
}

// TryWrite writes the LUN's first block again over one path, unchanged. Nothing else may write to that block
// meanwhile. The error is unix.EBADE if a reservation forbids it.
func (Reservations) TryWrite(p Path) error {
	return withFirstBlock("/dev/"+p.Device, os.O_RDWR, func(f *os.File, first []byte) error {
		_, err := f.WriteAt(first, 0)
		return err
	})
}
