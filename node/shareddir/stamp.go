package shareddir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/durable"
)

// A node writes the time into each pool that only it uses, and then into its data directory. A pool
// whose stamp is older than the remembered one has lost writes: its disk was replaced, or its mirror has
// started from an outdated half.
const (
	stampFile  = "kilonova-stamp"
	stampsDir  = "pool-stamps" // in the data directory, by the ID of the pool's directory
	stampEvery = 10 * time.Second
	stampBytes = 20 // The file is overwritten in place, so a full pool can still be stamped.
)

func stampText(stamp int64) []byte { return fmt.Appendf(nil, "%0*d", stampBytes, stamp) }

func parseStamp(text []byte) int64 {
	stamp, _ := strconv.ParseInt(string(text), 10, 64)
	return stamp
}

// readStamp returns 0 for a file that is missing or has no stamp.
func readStamp(path string) (int64, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	return parseStamp(text), err
}

// rememberStamp does nothing unless the remembered stamp is still the one that the caller has read.
func (m *Monitor) rememberStamp(was, stamp int64) error {
	m.stamps.Lock()
	defer m.stamps.Unlock()
	if now, err := readStamp(m.cfg.remembered); err != nil || now != was {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(m.cfg.remembered), 0o700); err != nil {
		return err
	}
	return durable.Replace(m.cfg.remembered, stampText(stamp))
}

// readStamps returns the pool's stamp and the remembered one.
func (m *Monitor) readStamps() (have, want int64, err error) {
	if want, err = readStamp(m.cfg.remembered); err == nil { // This comes first, because advanceStamp writes it last.
		have, err = readStamp(filepath.Join(m.cfg.Dir, stampFile))
	}
	return have, want, err
}

func (m *Monitor) lostWrites() error {
	return fmt.Errorf("the directory %s has lost writes, and its disks are being reported", m.cfg.Dir)
}

// confirmStamp keeps a pool that has lost writes from being used until the next check has reported that.
func (m *Monitor) confirmStamp() error {
	have, want, err := m.readStamps()
	if err == nil && have < want {
		return m.lostWrites()
	}
	return err
}

// checkStamp has the copies in a pool that has lost writes reported before the pool is used again.
func (m *Monitor) checkStamp(ctx context.Context) error {
	var have, want int64
	if err := m.watch(ctx, func() (err error) { have, want, err = m.readStamps(); return err }); err != nil {
		return fmt.Errorf("read the file %s in %s: %w", stampFile, m.cfg.Dir, err)
	}
	if have < want {
		since := time.Time{}
		if have != 0 {
			since = time.Unix(0, have)
		}
		m.publish("", m.lostWrites())
		if err := errors.Join(m.cfg.outdated(ctx, since), ctx.Err()); err != nil {
			return fmt.Errorf("%w: %w", m.lostWrites(), err)
		}
		if err := m.watch(ctx, m.cfg.Store.PrepareShare); err != nil {
			return err
		}
		want, err := readStamp(m.cfg.remembered) // A stamp may have been under way.
		return errors.Join(err, m.rememberStamp(want, have))
	}
	if have == 0 { // A pool that is full gets its file later.
		_ = m.watch(ctx, func() error { return durable.Replace(filepath.Join(m.cfg.Dir, stampFile), stampText(1)) })
		if err := m.watch(ctx, m.advanceStamp); err != nil {
			m.cfg.Log.Debug("failed to stamp a pool, will retry", "err", err)
		}
	}
	return nil
}

// keepStamp advances the stamp until ctx ends. It is apart from the checks, because a write can take long
// on a pool that is only busy.
func (m *Monitor) keepStamp(ctx context.Context) {
	for backoff.Sleep(ctx, stampEvery/checkEvery*m.cfg.every) {
		if status, _ := m.last(); status.Usable {
			if err := abandon.On(ctx, m.advanceStamp); err != nil && ctx.Err() == nil {
				m.cfg.Log.Debug("failed to stamp a pool, will retry", "err", err)
			}
		}
	}
}

// advanceStamp reads and writes one open file, so that it never stamps a disk that it has not checked.
func (m *Monitor) advanceStamp() error {
	want, err := readStamp(m.cfg.remembered)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(m.cfg.Dir, stampFile), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	if err != nil || parseStamp(text) < want {
		return err
	}
	now := max(time.Now().UnixNano(), parseStamp(text)+1)
	if _, err := f.WriteAt(stampText(now), 0); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return m.rememberStamp(want, now)
}
