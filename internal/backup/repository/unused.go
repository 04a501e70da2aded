package repository

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// unused/PROJECT has two numbers for each unused chunk: its fingerprint, and the Unix time at which
// a collection first found it unused. The time 0 stands for the modification time of the list, so
// all times are by the target's clock. The list only delays deletions, and writers ignore it.
const unusedPrefix = "unused/"

var unusedName = lazyregexp.New(`^` + unusedPrefix + `[0-9a-f]{32}$`)

// dueChunks records a project's unused chunks, and returns those that have waited long enough. With
// store.ErrFull the result is valid, but the other chunks have not begun to wait.
func (c *collector) dueChunks(ctx context.Context, dir string, unused []garbage) (due []garbage, err error) {
	if c.Wait == 0 {
		return unused, nil
	}
	name := unusedPrefix + dir
	since, err := c.readUnused(ctx, name)
	if err != nil {
		return nil, err
	}
	var old, fresh []uint64
	for _, g := range unused {
		// A chunk that was stored again since it was recorded starts to wait again.
		if id := g.chunk.fingerprint(); since[id] != 0 && since[id] >= g.written {
			old = append(old, id, uint64(since[id]))
		} else {
			delete(since, id)
			fresh = append(fresh, id, 0)
		}
	}
	list := store.Object{Modified: time.Now()} // A full target does not tell its time.
	switch err = c.writeNumbers(ctx, name, append(old, fresh...)); {
	case errors.Is(err, store.ErrFull):
		err = fmt.Errorf("record the unused chunks: %w; 'kilonova backup target collect --now' frees them at once", err)
	case err != nil:
		return nil, err
	default:
		if list, err = c.store.Stat(ctx, name); err != nil {
			return nil, err
		}
	}
	for _, g := range unused {
		if at, ok := since[g.chunk.fingerprint()]; ok && list.Modified.Sub(time.Unix(at, 0)) >= c.Wait {
			due = append(due, g)
		} else {
			c.report.WaitingBytes += g.size
		}
	}
	return due, err
}

// readUnused returns the times of a list by fingerprint.
func (c *collector) readUnused(ctx context.Context, name string) (map[uint64]int64, error) {
	numbers, err := c.readNumbers(ctx, name)
	if err != nil || len(numbers) == 0 {
		return nil, err
	}
	// If another collector replaces the list in between, the chunks only wait longer.
	list, err := c.store.Stat(ctx, name)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	since := make(map[uint64]int64, len(numbers)/2)
	for ; len(numbers) >= 2; numbers = numbers[2:] {
		if since[numbers[0]] = int64(numbers[1]); numbers[1] == 0 {
			since[numbers[0]] = list.Modified.Unix()
		}
	}
	return since, err
}

// removeUnusedLists removes the lists of the projects that have no unused chunk.
func (c *collector) removeUnusedLists(ctx context.Context, unused map[string][]garbage) error {
	lists, err := c.list(ctx, unusedPrefix)
	for i := 0; err == nil && i < len(lists); i++ {
		if name := lists[i].Name; unusedName.MatchString(name) && unused[strings.TrimPrefix(name, unusedPrefix)] == nil {
			err = c.store.Delete(ctx, name)
		}
	}
	return err
}
