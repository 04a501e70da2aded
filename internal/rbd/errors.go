package rbd

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// The errors that a failed command wraps.
var (
	errNotInstalled = errors.New("the program is not installed: install the Debian package ceph-common")
	ErrUnavailable  = errors.New("the Ceph cluster does not answer")
	ErrDenied       = errors.New("the Ceph cluster denies access: check the user's key and capabilities")
	ErrBlocklisted  = errors.New("this host is on Ceph's blocklist")
	errNoPool       = errors.New("the pool does not exist")
	errNoNamespace  = errors.New("the namespace does not exist")
	ErrNotFound     = errors.New("it does not exist")
	ErrExists       = errors.New("it exists already")
	ErrBusy         = errors.New("it is in use")
	errHasChildren  = errors.New("it has snapshots or clones")
	errFull         = errors.New("the pool is full or over its quota")
)

var byErrno = map[syscall.Errno]error{
	syscall.ETIMEDOUT: ErrUnavailable, syscall.ECONNREFUSED: ErrUnavailable, syscall.ENOTCONN: ErrUnavailable,
	syscall.EPERM: ErrDenied, syscall.EACCES: ErrDenied, syscall.ESHUTDOWN: ErrBlocklisted,
	syscall.ENOENT: ErrNotFound, syscall.EEXIST: ErrExists, syscall.EBUSY: ErrBusy,
	syscall.ENOTEMPTY: errHasChildren, syscall.ENOSPC: errFull, syscall.EDQUOT: errFull,
}

// maxDetail is how many bytes of a program's message an error keeps.
const maxDetail = 400

var (
	// pythonErrno is how the program ceph reports an error of librados. Its exit status may then be 1.
	pythonErrno = lazyregexp.New(`\[errno (\d+)\]`)

	// radosErrno is how the program rados reports an error. Its exit status is always 1.
	radosErrno = lazyregexp.New(`: \((\d+)\) [A-Z]`)

	// logPrefix begins the lines that the libraries log: a time, a thread and a level.
	logPrefix = lazyregexp.New(`^\d{4}-\d\d-\d\dT\S+ +[0-9a-f]+ +-?\d+ `)
)

// explain turns the exit status and the standard error of a program into an error. The status of
// rbd is an errno.
func (c *Client) explain(status int, stderr string) error {
	if c.cfg.Key != "" {
		stderr = strings.ReplaceAll(stderr, c.cfg.Key, "(key)")
	}
	if m := pythonErrno.FindStringSubmatch(stderr); m != nil {
		status, _ = strconv.Atoi(m[1])
	} else if all := radosErrno.FindAllStringSubmatch(stderr, -1); all != nil && status == 1 {
		status, _ = strconv.Atoi(all[len(all)-1][1])
	}
	lines := strings.FieldsFunc(stderr, func(r rune) bool { return r == '\n' || r == '\r' })
	if own := slices.DeleteFunc(slices.Clone(lines), logPrefix.MatchString); len(own) > 0 {
		lines = own
	}
	detail := strings.Join(strings.Fields(strings.Join(lines, " ")), " ")
	detail = strings.ToValidUTF8(detail[:min(len(detail), maxDetail)], "")
	kind := byErrno[syscall.Errno(status)]
	switch {
	case kind == nil:
		return fmt.Errorf("exit status %d: %s", status, detail)
	case !errors.Is(kind, ErrNotFound):
	case strings.Contains(stderr, "error opening pool"), strings.Contains(stderr, "error opening default pool"):
		kind = errNoPool
	case strings.Contains(stderr, "rbd: namespace '"):
		kind = errNoNamespace
	case strings.Contains(stderr, "couldn't connect"), strings.Contains(stderr, "error connecting"), strings.Contains(stderr, "global_init"):
		kind = ErrUnavailable // A caller must not conclude that an image is gone.
	}
	return fmt.Errorf("%w (%s)", kind, detail)
}
