package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	maxStandbyLagSeconds = 120 // beyond the interval of the backups
	maxActivationSeconds = 10
	maxActivationRatio   = 1.5 // with ten times the data
	maxFetchedRatio      = 1.2

	standbyInterval   = time.Minute
	standbyChangedMiB = 50
	standbyTimeout    = 15 * time.Minute // for each step
)

// standbySite is a cluster of one node that backs up to a target of its own.
type standbySite struct {
	copyRun
	name string // also of its target
}

// standbyRun moves a project with three running servers from one site to the other. The first server's
// volume has ten times the data of each of the others.
type standbyRun struct {
	*bench
	first, second standbySite
	project       string
	servers       [3]string
	volume        string // of the first server
	changes       int
}

// measureStandby measures the age, the updates, the activation and the failback of a standby, once.
func measureStandby(ctx context.Context, b *bench) error {
	dir, err := os.MkdirTemp("/var/tmp", "kilonova-standby-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	options := cloud.Options{Nodes: 1, DiskMiB: 3*b.backupMiB + 8192, Flags: []string{"--disk-ratio", "100"}}
	site := func(t *labCluster, name string) standbySite {
		return standbySite{copyRun{labCluster: t, node: t.cloud.Nodes[0], dir: dir}, name}
	}
	return b.withLabOptions(ctx, options, func(first *labCluster) error {
		return b.withLabOptions(ctx, options, func(second *labCluster) error {
			r := &standbyRun{bench: b, first: site(first, "first"), second: site(second, "second"), project: first.admin.where}
			for _, step := range []func(context.Context) error{r.prepare, r.update, r.age, r.activate, r.failBack} {
				ctx, cancel := context.WithTimeout(ctx, standbyTimeout)
				err := step(ctx)
				if cancel(); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// sizes returns the MiB of data on each server's volume.
func (r *standbyRun) sizes() [3]int { return [3]int{r.backupMiB, r.backupMiB / 10, r.backupMiB / 10} }

func (r *standbyRun) prepare(ctx context.Context) error {
	s := r.first
	for i, mib := range r.sizes() {
		v, _, err := s.createServer(ctx, "")
		if err != nil {
			return err
		}
		var made struct{ Volume struct{ ID string } }
		size := map[string]any{"volume": map[string]any{"size": (mib + 1023) / 1024}}
		err = errors.Join(s.cut(ctx, s.node, v.ID), s.admin.post(ctx, "/volume/v3/volumes", size, &made))
		if err == nil {
			err = s.attachAndFill(ctx, v.ID, made.Volume.ID, mib)
		}
		if err == nil {
			_, err = s.acted(ctx, v.ID, map[string]any{"os-start": nil}, "ACTIVE")
		}
		if r.servers[i] = v.ID; err != nil {
			return err
		} else if i == 0 {
			r.volume = made.Volume.ID
		}
	}
	_, err := r.follow(ctx, r.first, r.second, "--as", "shop")
	return err
}

// follow backs the project up at one site, and returns what the other site's new standby has fetched in updates.
func (r *standbyRun) follow(ctx context.Context, from, to standbySite, flags ...string) (fetched int64, err error) {
	began := time.Now()
	err = errors.Join(from.addTarget(ctx, from.name), from.command(ctx, "schedule", "create", "often", "--project", r.project,
		"--target", from.name, "--schedule", "* * * * *", "--skip-freeze", "--disable"), from.command(ctx, "schedule", "run", "often"))
	if err != nil {
		return 0, err
	}
	key, err := from.node.Kilonova(ctx, "backup", "target", "recovery-key", from.name)
	if err == nil {
		err = os.WriteFile(from.path("key"), []byte(key), 0o600)
	}
	if err == nil {
		err = to.command(ctx, "target", "add", from.name, "--dir", from.path(from.name), "--read-only", "--recovery-key-file", from.path("key"))
	}
	for listed := (clusterapi.Backups{}); err == nil && len(listed.Backups) < len(r.servers); {
		err = errors.Join(sleep(ctx, actPoll), to.admin.get(ctx, "/cluster/v1/backups?all_projects=true&target="+from.name, &listed))
	}
	if err == nil {
		_, err = to.node.Kilonova(ctx, append([]string{"standby", "create", r.project, "--target", from.name}, flags...)...)
	}
	if err != nil {
		return 0, err
	}
	return r.awaitCopies(ctx, to, began)
}

func (r *standbyRun) show(ctx context.Context, s standbySite) (clusterapi.Standby, error) {
	var got struct{ Standby clusterapi.Standby }
	err := errors.Join(sleep(ctx, 200*time.Millisecond), s.admin.get(ctx, "/cluster/v1/standbys/"+r.project, &got))
	if err == nil && got.Standby.Fault != "" {
		err = errors.New(got.Standby.Fault)
	}
	return got.Standby, err
}

// awaitCopies waits until all copies are from after a time, and returns what their last updates have fetched.
func (r *standbyRun) awaitCopies(ctx context.Context, s standbySite, after time.Time) (int64, error) {
	for {
		sb, err := r.show(ctx, s)
		if err != nil {
			return 0, err
		}
		fetched, ready := int64(0), 0
		for _, m := range sb.Members {
			if fetched += m.FetchedBytes; m.Status == "ready" && m.DataAt != nil && m.DataAt.After(after) {
				ready++
			}
		}
		if ready == 2*len(r.servers) {
			return fetched, nil
		}
	}
}

// change writes 4 KiB to each of standbyChangedMiB chunks of the large volume, through the guest's device.
func (r *standbyRun) change(ctx context.Context, s standbySite) error {
	r.changes++
	var script string
	for i := range standbyChangedMiB {
		script += fmt.Sprintf(`qemu-monitor-command %s --hmp 'qemu-io -d ua-vol-%s/virtio-backend "write -q -P %d %dM 4k"';`,
			r.servers[0], r.volume, r.changes, i*r.backupMiB/standbyChangedMiB)
	}
	if out, err := s.node.Host.Run(ctx, "virsh", script); err != nil || strings.TrimSpace(out) != "" {
		return errors.Join(err, fmt.Errorf("write to the volume: %s", out))
	}
	return nil
}

func (r *standbyRun) addFetched(what string, bytes int64) {
	r.add(figure{Name: fmt.Sprintf("standby of %d MiB, fetched by %s relative to the %d changed chunks", r.backupMiB, what, standbyChangedMiB),
		Values: []float64{float64(bytes) / (standbyChangedMiB << 20)}, Limit: maxFetchedRatio})
}

func (r *standbyRun) update(ctx context.Context) error {
	// The first backups may be from before the guests' last writes of their boot.
	for _, changed := range []bool{false, true} {
		if changed {
			if err := r.change(ctx, r.first); err != nil {
				return err
			}
		}
		began := time.Now()
		if err := r.first.command(ctx, "schedule", "run", "often"); err != nil {
			return err
		}
		fetched, err := r.awaitCopies(ctx, r.second, began)
		if err != nil {
			return err
		} else if changed {
			r.addFetched("an update", fetched)
		}
	}
	return nil
}

// age follows the standby through two scheduled backups, each with changes. Just before an update, its age
// beyond the interval is at most the time since the run was due.
func (r *standbyRun) age(ctx context.Context) error {
	if err := r.first.command(ctx, "schedule", "set", "often", "--enable"); err != nil {
		return err
	}
	lag := figure{Name: "standby, greatest age beyond the interval of its backups", Unit: "s", Limit: maxStandbyLagSeconds}
	for range 2 {
		if err := r.change(ctx, r.first); err != nil {
			return err
		}
		next := time.Now().Truncate(standbyInterval).Add(standbyInterval)
		if _, err := r.awaitCopies(ctx, r.second, next); err != nil {
			return err
		}
		lag.Values = append(lag.Values, time.Since(next).Seconds())
	}
	r.add(lag)
	return r.first.command(ctx, "schedule", "set", "often", "--disable")
}

// activate starts a small server first, which bears what only a site's first start has to do. The
// other two differ in nothing but their size.
func (r *standbyRun) activate(ctx context.Context) error {
	for _, id := range r.servers {
		if err := r.first.cut(ctx, r.first.node, id); err != nil {
			return err
		}
	}
	var took [3]float64
	for _, i := range []int{2, 0, 1} {
		id := r.servers[i]
		unix.Sync()
		began := time.Now()
		request := map[string]any{"activation": map[string]any{"confirm": true, "servers": []string{id}}}
		err := r.second.admin.post(ctx, "/cluster/v1/standbys/"+r.project+"/activate", request, nil)
		if err == nil {
			_, err = r.second.waitActive(ctx, id)
		}
		took[i] = time.Since(began).Seconds()
		for ended := false; err == nil && !ended; {
			var sb clusterapi.Standby
			sb, err = r.show(ctx, r.second)
			ended = sb.Status != "activating"
		}
		if err != nil {
			return err
		}
		name := fmt.Sprintf("standby of %d MiB, activation to a running QEMU", r.sizes()[i])
		if i == 2 {
			name += ", as the site's first"
		}
		r.add(figure{Name: name, Unit: "s", Values: took[i : i+1], Limit: maxActivationSeconds})
	}
	r.add(figure{Name: "standby, activation with ten times the data", Values: []float64{took[0] / took[1]}, Limit: maxActivationRatio})
	return nil
}

func (r *standbyRun) failBack(ctx context.Context) error {
	if err := r.change(ctx, r.second); err != nil {
		return err
	}
	fetched, err := r.follow(ctx, r.second, r.first, "--overwrite")
	if err == nil {
		r.addFetched("a failback", fetched)
	}
	return err
}
