package verify

import (
	"context"
	"crypto/rand"
	_ "embed" // for the guest
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

//go:generate sh -c "as --32 -o guest/guest.o guest/guest.asm && ld -m elf_i386 -Ttext=0x7c00 -e 0x7c00 --oformat=binary -o guest/guest.bin guest/guest.o && rm guest/guest.o && chmod -x guest/guest.bin"

//go:embed guest/guest.bin
var program []byte

const (
	bootLimit = 3 * time.Minute
	atOnce    = 8 // guests that are created, read or moved

	// writesSpan is the time in which a guest counts its writes: 36 ticks of the BIOS's timer.
	writesSpan = 36 * 65536 * time.Second / 1193182
	cachedSpan = writesSpan / 4
)

func guestImage() []byte { return slices.Concat(program, make([]byte, 1<<20-len(program))) }

// console is what a guest has printed; see guest/guest.asm.
type console struct {
	starts                    int
	found, writes, mtu, count uint64
	cached                    uint64
	lost                      bool
	small, large              map[uint64]bool // by the sender's number
}

func readConsole(text string) console {
	c := console{small: map[uint64]bool{}, large: map[uint64]bool{}}
	for line := range strings.Lines(text) {
		word, digits, _ := strings.Cut(strings.TrimSpace(line), " ")
		n, err := strconv.ParseUint(digits, 16, 32)
		if err != nil || len(digits) != 8 { // The last line may be incomplete.
			continue
		}
		switch word {
		case "start":
			c.starts, c.found = c.starts+1, n
		case "writes":
			c.writes = n
		case "cached":
			c.cached = n
		case "mtu":
			c.mtu = n
		case "count":
			c.count = n
		case "lost":
			c.lost = true
		case "small":
			c.small[n] = true
		case "large":
			c.large[n] = true
		}
	}
	return c
}

// guest is a test server.
type guest struct {
	id, host string
	number   uint64 // in its MAC address
	bootTime time.Duration
	console
}

// batch is one guest for each of some hosts.
type batch struct {
	check, subject string // of a failure
	hosts          []host
	network, pool  string // "" for no NIC, and for local disks
	protected      bool   // with a replica and HA
}

// boot starts a batch, and returns the guests that run. It reports the others.
func (r *Run) boot(ctx context.Context, b batch) []*guest {
	flavor, flavorErr := r.createFlavor(ctx, 64, b.pool)
	prefix := make([]byte, 2)
	rand.Read(prefix)
	guests, errs := make([]*guest, len(b.hosts)), make([]error, len(b.hosts))
	each(len(guests), func(i int) {
		g := &guest{host: b.hosts[i].Name, number: uint64(i)}
		if guests[i], errs[i] = g, flavorErr; flavorErr == nil {
			errs[i] = r.start(ctx, g, flavor, b, fmt.Sprintf("02:4b:%02x:%02x:%02x:%02x", prefix[0], prefix[1], i>>8, i&0xff))
		}
	})
	var running []*guest
	for i, g := range guests {
		if errs[i] == nil {
			running = append(running, g)
			continue
		}
		r.add(Finding{b.check, strings.TrimPrefix(b.subject+" on "+g.host, " on "), failed, "The test guest did not start: " + errs[i].Error(),
			"Run kilonova node check on " + g.host + ", and read its log with journalctl -u kilonova."})
	}
	return running
}

func each(n int, do func(i int)) {
	var group errgroup.Group
	group.SetLimit(atOnce)
	for i := range n {
		group.Go(func() error { do(i); return nil })
	}
	_ = group.Wait() // No call returns an error.
}

func (r *Run) start(ctx context.Context, g *guest, flavor string, b batch, mac string) error {
	server := object{"imageRef": r.image, "flavorRef": flavor}
	if b.protected {
		server["metadata"] = object{"kilonova:ha": "true", "kilonova:replicas": "2"}
	}
	if b.network != "" { // The guest's frames are not IP, so its port needs no address and takes no filter.
		port, err := r.scratch.create(ctx, network+"/ports", "port",
			object{"network_id": b.network, "mac_address": mac, "fixed_ips": []any{}, "port_security_enabled": false})
		if err != nil {
			return err
		}
		server["networks"] = []object{{"port": port}}
	}
	if err := r.createGuest(ctx, g, server); err != nil {
		return err
	}
	return r.awaitCount(ctx, g, 1)
}

// createGuest creates a server on the guest's host, and waits until it runs.
func (r *Run) createGuest(ctx context.Context, g *guest, server object) (err error) {
	request := object{"name": scratchName + "-" + g.host, "host": g.host, "networks": "none"}
	maps.Copy(request, server)
	began := time.Now()
	if g.id, err = r.scratch.create(ctx, compute+"/servers", "server", request); err != nil {
		return err
	}
	err = r.awaitActive(ctx, g)
	g.bootTime = time.Since(began)
	return err
}

type serverState struct {
	Status string
	Host   string `json:"OS-EXT-SRV-ATTR:host"`
	Task   string `json:"OS-EXT-STS:task_state"`
	Fault  struct{ Message string }
}

func (r *Run) show(ctx context.Context, g *guest) (serverState, error) {
	var got struct{ Server serverState }
	err := r.scratch.get(ctx, compute+"/servers/"+g.id, &got)
	return got.Server, err
}

// awaitActive waits until the server runs and has no task, and notes its host.
func (r *Run) awaitActive(ctx context.Context, g *guest) error {
	return await(ctx, bootLimit, func() error {
		s, err := r.show(ctx, g)
		switch {
		case err != nil:
			return err
		case s.Status == "ERROR" && s.Host == "": // It counts like a request that no host could serve.
			return &refusal{http.StatusBadRequest, s.Fault.Message}
		case s.Status == "ERROR":
			return errors.New(s.Fault.Message)
		case s.Status != "ACTIVE" || s.Task != "":
			return pending("the server is still " + s.Status)
		}
		g.host = s.Host
		return nil
	})
}

func (r *Run) consoleOf(ctx context.Context, g *guest) (string, error) {
	var got struct{ Output string }
	err := r.scratch.post(ctx, compute+"/servers/"+g.id+"/action", object{"os-getConsoleOutput": object{}}, &got)
	return got.Output, err
}

func (r *Run) read(ctx context.Context, g *guest) error {
	text, err := r.consoleOf(ctx, g)
	if err != nil {
		return err
	}
	if g.console = readConsole(text); g.lost {
		return errors.New("its disk failed, or lost a write")
	}
	return nil
}

// awaitCount waits until the guest has written a count to its disk.
func (r *Run) awaitCount(ctx context.Context, g *guest, count uint64) error {
	return await(ctx, bootLimit, func() error {
		if err := r.read(ctx, g); err != nil || g.count >= count {
			return err
		}
		return pending("the guest does not write to its disk")
	})
}
