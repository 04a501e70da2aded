package libvirt

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"reflect"
	"testing"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"github.com/prometheus/procfs"

	"github.com/kilonova/kilonova/virt"
)

func statsRecord(fields map[string]any) rpc.DomainStatsRecord {
	r := rpc.DomainStatsRecord{Dom: rpc.Domain{ID: 7}}
	for field, v := range fields {
		r.Params = append(r.Params, rpc.TypedParam{Field: field, Value: rpc.TypedParamValue{I: v}})
	}
	return r
}

// The figures are the guest's: it receives what its tap sends. What libvirt leaves out for a domain
// that is busy is unknown, not zero.
func TestUsageOf_TakesTheGuestsSideAndMarksWhatIsMissing(t *testing.T) {
	v, err := parseView(`<domain><vcpu placement="static">2</vcpu><cputune><quota>25000</quota></cputune><devices>
		<disk><target dev="vda"/><iotune><total_iops_sec>50</total_iops_sec></iotune></disk>
		<interface type="ethernet"><mac address="fa:16:3e:00:00:01"/><target dev="tap1"/></interface></devices></domain>`)
	if err != nil || v.vcpus() != 2 {
		t.Fatal(v.vcpus(), err)
	}
	fields := map[string]any{"balloon.maximum": uint64(1024), "block.count": uint32(1), "block.0.name": "vda"}
	want := virt.Usage{Run: 7, CPULimit: 0.25, DisksUnknown: true, NICsUnknown: true}
	if got := usageOf(statsRecord(fields), v, nil); !reflect.DeepEqual(got, want) {
		t.Errorf("a busy guest has %+v, want %+v", got, want)
	}
	fields["block.0.rd.bytes"], fields["block.0.wr.bytes"], fields["balloon.rss"] = uint64(10), uint64(20), uint64(300)
	fields["block.0.rd.reqs"], fields["block.0.rd.times"] = uint64(1), uint64(2000)
	fields["block.0.wr.reqs"], fields["block.0.wr.times"] = uint64(3), uint64(4000)
	vda := virt.DeviceUsage{Name: "vda", In: 10, Out: 20, Reads: virt.Requests{Count: 1, Time: 2000}, Writes: virt.Requests{Count: 3, Time: 4000}}
	vda.Limit.TotalOps = 50
	want = virt.Usage{
		Run: 7, CPULimit: 0.25, MemoryBytes: 300 << 10,
		Disks: []virt.DeviceUsage{vda}, NICs: []virt.DeviceUsage{{Name: "fa:16:3e:00:00:01", In: 2, Out: 1}},
	}
	if got := usageOf(statsRecord(fields), v, procfs.NetDev{"tap1": {Name: "tap1", RxBytes: 1, TxBytes: 2}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// The guest's own report comes first, and no figure exceeds its size.
func TestUsedKiB_PrefersTheBalloonDriver(t *testing.T) {
	for want, s := range map[uint64]map[string]uint64{
		200:  {"balloon.rss": 900, "balloon.available": 1000, "balloon.usable": 800, "balloon.unused": 100},
		900:  {"balloon.rss": 500, "balloon.available": 1000, "balloon.unused": 100},
		500:  {"balloon.rss": 500, "balloon.available": 1000, "balloon.usable": 5000},
		1024: {"balloon.rss": 2000},
	} {
		s["balloon.maximum"] = 1024
		if got := usedKiB(s); got != want {
			t.Errorf("%v: got %d, want %d", s, got, want)
		}
	}
}

// libvirtd does not answer. Calls return at their deadline, only a few stay with libvirtd, and they
// end with the driver.
func TestGuestUsage_LimitsUnansweredCalls(t *testing.T) {
	silent, err := net.Listen("unix", fmt.Sprintf("@kilonova-usage-test-%d", os.Getpid()))
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	d := &Driver{cfg: Config{Socket: silent.Addr().String(), URI: defaultURI}, log: slog.New(slog.DiscardHandler)}
	d.rpc = newLink(d.cfg.Socket, defaultURI, time.Minute, d.log)
	d.lifetime, d.cancel = context.WithCancel(t.Context())
	defer d.wg.Wait()
	defer d.cancel()
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	for call := range maxUsageCalls + 2 {
		_, err := d.GuestUsage(expired)
		if waiting := int(d.usageCalls.Load()); !errors.Is(err, virt.ErrUnavailable) || waiting != min(call+1, maxUsageCalls) {
			t.Errorf("call %d: %v, and %d calls wait", call, err, waiting)
		}
	}
}
