package cluster

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// changeInventory reports other hardware for a node, as the node would.
func (w *testCluster) changeInventory(id NodeID, change func(*HostInventory)) {
	w.t.Helper()
	n, _ := w.s.View().Node(id)
	n = n.Clone()
	n.Host.Inventory = someInventory(2)
	change(&n.Host.Inventory)
	w.do(&UpdateNode{Node: *n})
}

// equip gives a node two cells, and offers the GPUs of the given ones.
func (w *testCluster) equip(id NodeID, gpus ...int) {
	w.t.Helper()
	w.changeInventory(id, func(*HostInventory) {})
	for _, cell := range gpus {
		w.do(&OfferDevices{Devices: []NodeDevice{{id, gpuAddress(cell)}}, Alias: "gpu"})
	}
}

// equipped is a cluster in which n1 has a GPU in cell 0, and n2 has one in cell 1.
func equipped(t testing.TB) *testCluster {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.equip(first, 0)
	w.equip("n2", 1)
	return w
}

func createAsking(id string, node NodeID, specs string) *CreateInstances {
	c := create(id, node)
	c.Spec.Flavor = flavorAsking(2, specs)
	return c
}

func (w *testCluster) activeAsking(id string, node NodeID, specs string) {
	w.t.Helper()
	w.do(createAsking(id, node, specs))
	w.reports(id, power(PowerRunning))
}

// claimsAre compares all claims with lines such as "n1 a device 0000:40:00.0".
func (w *testCluster) claimsAre(when string, want ...string) {
	w.t.Helper()
	var got []string
	for c := range w.s.View().HardwareClaims() {
		got = append(got, string(c.Node)+" "+string(c.Instance)+" "+describeClaim(c))
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("%s: the claims are %q, want %q", when, got, want)
	}
}

const gpuOnFirst, gpuOnSecond = "n1 a device 0000:40:00.0", "n2 a device 0000:41:00.0"

// Two creates were decided for the same device. The second gets it only when the first's QEMU is gone.
func TestHardwareClaim_IsCheckedInApplyAndOutlivesTheQEMU(t *testing.T) {
	w := equipped(t)
	w.activeAsking("a", first, oneGPU)
	w.do(createAsking("b", first, oneGPU))
	b := w.is("second", "b", "", VMBuilding, TaskScheduling, "")
	place := &PlaceInstance{ID: "b", Generation: b.Generation, Epoch: b.Epoch, Node: first}
	w.refuse(place, NoRoom, "has no free device with the alias gpu")
	w.refuse(&WithdrawDevices{Devices: []NodeDevice{{first, gpuAddress(0)}}}, Conflict, "in use by the server a")
	w.refuse(&SetPower{ID: "a", Action: "suspend"}, Conflict, "devices of its host")
	w.refuse(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive}, Conflict, "devices of its host")
	w.do(&DeleteInstance{ID: "a"})
	w.refuse(place, NoRoom, "has no free device")
	w.gone("a", first)
	w.do(place)
	w.claimsAre("in the end", "n1 b device 0000:40:00.0")
}

func TestHardwareClaim_VerifyFindsADoubleClaim(t *testing.T) {
	for _, specs := range []string{oneGPU, pinned} {
		w := equipped(t)
		w.activeAsking("a", first, specs)
		w.active("b")
		planted, b := *w.s.View().HardwareClaimsOn(first)[0], w.instance("b").Clone()
		planted.Instance, b.Held.Epoch = "b", planted.Epoch
		w.s.instance().putHardwareClaim(&planted)
		w.s.instance().putInstance(b)
		if err := w.s.View().Verify(); err == nil || !strings.Contains(err.Error(), "a and b have claimed the same CPU or device") {
			t.Errorf("%s: Verify says %v", specs, err)
		}
	}
}

// Nova's bug 1941005: a resize asked for the devices of the old flavor.
func TestHardwareClaim_ResizeClaimsForTheNewFlavor(t *testing.T) {
	for _, revert := range []bool{false, true} {
		w := equipped(t)
		w.activeAsking("a", first, oneGPU)
		w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: new(flavorAsking(1, pinned))})
		w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
		w.says("a", PowerShutdown)
		w.advance("a", AdvanceOperation{Done: true})
		w.says("a", PowerRunning)
		kept, left := "n2 a cell 0 pins [2]", first
		w.claimsAre("before the decision", gpuOnFirst, kept)
		if w.do(&EndMove{ID: "a", By: operator, Revert: revert}); revert {
			kept, left = gpuOnFirst, "n2"
			w.says("a", PowerRunning)
		}
		w.gone("a", left)
		if w.claimsAre("after it", kept); w.instance("a").Held.Devices != revert {
			t.Errorf("revert %t: the instance holds %+v", revert, w.instance("a").Held)
		}
	}
}

// A server that takes the CPUs at the destination in the meantime does not get them twice.
func TestHardwareClaim_LiveMigrationFitsAgain(t *testing.T) {
	w := equipped(t)
	w.activeAsking("a", first, pinned+"hw:numa_nodes=2")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
	w.activeAsking("b", "n2", pinned)
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	w.activeAsking("c", "n2", pinned)
	w.advance("a", AdvanceOperation{Done: true})
	w.gone("a", first)
	w.claimsAre("arrived", "n2 a cell 0 pins [4] cell 1 pins [10]", "n2 b cell 0 pins [2 3]", "n2 c cell 0 pins [6 7]")
}

// Nova's bug 1851545: an unshelved server kept the address that its device had on the old host.
func TestHardwareClaim_UnshelveClaimsAgain(t *testing.T) {
	w := equipped(t)
	w.activeAsking("a", first, oneGPU)
	w.do(&BeginCapture{ID: "a", By: operator, Operation: "o1", What: OpShelve, Image: anImage("i1", nil)})
	w.says("a", PowerShutdown)
	img, _ := w.s.View().Image("i1")
	img = img.Clone()
	img.Status, img.Data = ImageActive, &ImageData{Root: Hash{1}, Size: 1, Nodes: []NodeID{first}}
	w.do(&PutImage{Image: *img})
	w.advance("a", AdvanceOperation{Done: true})
	w.gone("a", first)
	w.claimsAre("shelved")
	w.do(&UnshelveInstance{ID: "a", By: operator})
	in := w.instance("a")
	w.do(&PlaceInstance{ID: "a", Generation: in.Generation, Epoch: in.Epoch, Node: "n2"})
	w.claimsAre("unshelved", gpuOnSecond)
}

func TestHardwareClaim_EvacuationClaimsALikeDevice(t *testing.T) {
	w := equipped(t)
	w.activeAsking("a", first, oneGPU)
	w.giveUp("a")
	w.do(&PlaceMove{ID: "a", Operation: "o9", Node: "n2"})
	w.says("a", PowerRunning)
	w.claimsAre("while the old host may still run it", gpuOnFirst, gpuOnSecond)
	w.gone("a", first)
	w.claimsAre("afterwards", gpuOnSecond)
}

// Nova's bug 1892361 is among these: a device that became a physical function was still handed out.
func TestHardwareClaim_DeviceThatChanges(t *testing.T) {
	for words, change := range map[string]func(*HostInventory){
		"no longer in the host":      func(h *HostInventory) { h.Devices = h.Devices[2:] },
		"a device with the ID 8086:": func(h *HostInventory) { h.Devices[0].ID = "8086:0001" },
		"divided into virtual":       func(h *HostInventory) { h.Devices[0].Problem = "it is divided into virtual functions" },
	} {
		w := equipped(t)
		w.activeAsking("a", first, oneGPU)
		w.do(&SetPower{ID: "a", Wanted: WantOff})
		w.says("a", PowerShutdown)
		w.changeInventory(first, change)
		w.refuse(&SetPower{ID: "a", Wanted: WantOn}, Conflict, words)
		w.do(&OfferDevices{Devices: []NodeDevice{{first, gpuAddress(1)}}, Alias: "gpu"})
		if strings.HasPrefix(words, "divided") { // A device that is still there may hold the guest's data.
			w.refuse(&SetPower{ID: "a", Wanted: WantOn}, Conflict, words)
			continue
		}
		w.do(&SetPower{ID: "a", Wanted: WantOn})
		w.claimsAre(words, "n1 a device 0000:41:00.0")
	}
}

func TestHardwareClaim_RebuildKeepsTheTopology(t *testing.T) {
	w := equipped(t)
	w.activeAsking("a", first, pinned)
	w.refuse(&RebuildInstance{ID: "a", By: operator, Image: disk, Boot: BootSource{Firmware: FirmwareBIOS,
		Properties: map[string]string{"hw_numa_nodes": "2"}}}, Invalid, "other NUMA cells")
	w.do(&RebuildInstance{ID: "a", By: operator, Image: disk})
	w.gone("a", first)
	w.claimsAre("rebuilt", "n1 a cell 1 pins [10 11]")
}

// Nova's bug 2140631: aliases were missing from quotas.
func TestHardwareClaim_QuotaCountsDevices(t *testing.T) {
	w := equipped(t)
	w.do(&PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{QuotaDevicePrefix + "gpu": 1}}})
	w.activeAsking("a", first, oneGPU)
	w.active("b")
	w.refuse(createAsking("c", "n2", oneGPU), OverQuota, "devices_gpu: Requested 1, but already used 1 of 1")
	resize := &BeginMove{ID: "b", By: operator, Operation: "o1", What: OpResize, Flavor: new(flavorAsking(2, oneGPU))}
	w.refuse(resize, OverQuota, "devices_gpu")
	w.do(&DeleteInstance{ID: "a"})
	w.gone("a", first)
	if w.do(resize); w.s.View().DeviceUsage(home, "gpu") != 1 {
		t.Errorf("a resize to a GPU counts %d devices", w.s.View().DeviceUsage(home, "gpu"))
	}
}

// Nova's bug 2098496: a server was given more virtual functions than it had ports.
func TestHardwareClaim_OneFunctionForEachDirectPort(t *testing.T) {
	w := newTestCluster(t)
	w.changeInventory(first, func(h *HostInventory) {
		h.Devices = []HostDevice{{Address: "0000:18:00.0", Network: true, Problem: "the host uses it"},
			{Address: "0000:18:10.0", Network: true, Parent: "0000:18:00.0"}, {Address: "0000:18:10.1", Network: true, Parent: "0000:18:00.0"}}
	})
	w.do(&OfferDevices{Devices: []NodeDevice{{first, "0000:18:00.0"}}, Physical: "lan"})
	for _, id := range []string{"p1", "p2", "p3"} {
		p := somePort(id, id)
		p.Binding.Direct = true
		w.refuse(&PutPort{Port: *p}, Invalid, "cannot have port security")
		p.PortSecurity = false
		w.do(&PutPort{Port: *p})
	}
	c := create("a", first)
	c.Items[0].Ports = []NewPort{{Existing: "p1"}}
	w.do(c)
	w.says("a", PowerRunning)
	w.claimsAre("created", "n1 a device 0000:18:10.0")
	attach := func(p PortID) Op { return &AttachPort{ID: "a", By: operator, Port: NewPort{Existing: p}} }
	w.refuse(attach("p2"), Conflict, "only while its server is stopped")
	w.do(&SetPower{ID: "a", Wanted: WantOff})
	w.says("a", PowerShutdown)
	w.do(attach("p2"))
	w.says("a", PowerShutdown)
	w.refuse(attach("p3"), Conflict, "virtual function on the physical network lan")
	w.do(&DeletePort{ID: "p1"})
	w.claimsAre("with the second port alone", "n1 a device 0000:18:10.1")
}

// The guest with the controller would take the device from the other guest.
func TestOfferDevices_RefusesAUSBDeviceWithItsController(t *testing.T) {
	for _, order := range [][2]string{{"usb-1-2", gpuAddress(0)}, {gpuAddress(0), "usb-1-2"}} {
		w := newTestCluster(t)
		w.changeInventory(first, func(h *HostInventory) {
			h.Devices = append(h.Devices, HostDevice{Address: "usb-1-2", Controller: "0000:40:00.1"})
		})
		w.do(&OfferDevices{Devices: []NodeDevice{{first, order[0]}}, Alias: "one"})
		w.refuse(&OfferDevices{Devices: []NodeDevice{{first, order[1]}}, Alias: "other"}, Conflict, "cannot both be offered")
	}
}

func TestHardwareClaim_MediatedDevicesShareOneGPU(t *testing.T) {
	w := newTestCluster(t)
	w.changeInventory(first, func(h *HostInventory) { h.Devices[0].Types = []MediatedType{{Name: "nvidia-222", Count: 2}} })
	offer := &OfferDevices{Devices: []NodeDevice{{first, gpuAddress(0)}}, Alias: AliasVGPU, Type: "nvidia-1"}
	w.refuse(offer, Conflict, "no mediated devices of the type nvidia-1")
	offer.Type = "nvidia-222"
	w.do(offer)
	for _, id := range []string{"a", "b", "c"} {
		w.do(createAsking(id, first, "resources:VGPU=1"))
	}
	w.claimsAre("with three servers", gpuOnFirst, "n1 b device 0000:40:00.0")
}

// Through any sequence of operations and failures, a placed instance has what its flavor asks for,
// huge pages are not overcommitted, and no claim is left in the end. Verify looks for double claims.
func TestHardwareClaim_SurvivesAnyOperation(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		w := equipped(t)
		w.enrol("n3", "192.0.2.3")
		w.equip("n3", 0, 1)
		specs := rapid.SampledFrom([]string{"", oneGPU, pinned + oneGPU, pinned + "hw:numa_nodes=2", "hw:mem_page_size=2MB"})
		for range 60 {
			op := drawClaimOp(r, w.s.View(), specs)
			w.index++
			must(w.s.Apply(w.index, []Command{{Op: op, Time: w.now}}))
			v := w.s.View()
			if err := v.Verify(); err != nil {
				r.Fatalf("after %s: %v", op.Kind(), err)
			}
			for in := range v.Instances() {
				needs, claim := in.Spec.HardwareNeeds(), v.HardwareClaim(in, in.Node)
				if in.Node == "" || in.Wanted == WantDeleted || needs == nil && claim == nil {
					continue
				}
				if needs == nil || claim == nil || len(claim.Cells) != len(needs.Cells) || len(claim.Devices) != len(needs.Devices) || claim.PageKiB != needs.PageKiB {
					r.Fatalf("after %s, %s needs %+v and has %+v", op.Kind(), in.ID, needs, claim)
				}
			}
			for n := range v.Nodes() {
				if free := NewFreeHardware(n, v.HardwareClaimsOn(n.ID), ""); min(free.Cell(0).Pages[0], free.Cell(1).Pages[0]) < 0 {
					r.Fatalf("after %s, the huge pages of %s are overcommitted", op.Kind(), n.ID)
				}
			}
		}
		for in := range w.s.View().Instances() {
			w.apply(Command{Op: &DeleteInstance{ID: in.ID}})
			for n := range w.s.View().Nodes() {
				if _, ok := w.s.View().Tombstone(n.ID, in.ID); ok {
					w.gone(in.ID, n.ID)
				}
			}
		}
		for c := range w.s.View().HardwareClaims() {
			if _, ok := w.s.View().Tombstone(c.Node, c.Instance); !ok {
				r.Fatalf("the claim %+v is left", c)
			}
		}
	})
}

func drawClaimOp(t *rapid.T, v *View, specs *rapid.Generator[string]) Op {
	id, node := pick(t, "id", "a", "b", "c"), pick(t, "node", first, "n2", "n3")
	in, exists := v.Instance(InstanceID(id))
	tombstone, pending := v.Tombstone(node, InstanceID(id))
	switch {
	case pending && rapid.Bool().Draw(t, "gone"):
		return &ReportInstances{Node: node, Reports: []InstanceReport{{ID: InstanceID(id), Epoch: tombstone.Epoch, Gone: true}}}
	case !exists:
		return createAsking(id, node, specs.Draw(t, "specs"))
	case in.Node == "" && in.Status.Task != TaskNone:
		return &PlaceInstance{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Node: node}
	case in.Op != nil:
		return drawProgress(t, v, in, operator)
	case in.Status.Task != TaskNone:
		return &ReportInstances{Node: in.Node, Reports: []InstanceReport{{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Boot: in.Boot,
			Power: PowerRunning, Error: pick(t, "error", "", "", "", "broken")}}}
	}
	op := drawOperationOp(t, v)
	if move, ok := op.(*BeginMove); ok && move.Flavor != nil {
		move.Flavor = new(flavorAsking(2, specs.Draw(t, "specs")))
	}
	return op
}

// A server had a disk before its node reported it as storage, as at an upgrade. The disk goes to no other project
// until it is released, even if it is withdrawn and offered again.
func TestHardwareClaim_StorageDeviceStaysWithItsProject(t *testing.T) {
	w := equipped(t)
	w.activeAsking("a", first, oneGPU)
	stored, _ := w.s.View().Node(first)
	n := *stored
	n.Host.Inventory.Devices = slices.Clone(n.Host.Inventory.Devices)
	d, _ := n.Host.Inventory.Device(gpuAddress(0))
	d.Storage = true
	w.do(&UpdateNode{Node: n})
	disk := []NodeDevice{{first, gpuAddress(0)}}
	w.refuse(&ReleaseDevices{Devices: disk}, Conflict, "in use by the server a")
	w.do(&DeleteInstance{ID: "a"})
	w.gone("a", first)
	w.do(&WithdrawDevices{Devices: disk})
	w.do(&OfferDevices{Devices: disk, Alias: "gpu"})

	w.do(&PutProject{Project: Project{ID: "other", Name: "other"}})
	waiting := func(id string, project ProjectID) *PlaceInstance {
		c := createAsking(id, "", oneGPU)
		c.Project, c.Items[0].Ports = project, nil
		w.do(c)
		in := w.instance(id)
		return &PlaceInstance{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Node: first}
	}
	stranger := waiting("b", "other")
	w.refuse(stranger, NoRoom, "data of another project")
	w.do(waiting("c", home))
	w.do(&DeleteInstance{ID: "c"})
	w.gone("c", first)

	w.do(&ReleaseDevices{Devices: disk})
	w.refuse(&ReleaseDevices{Devices: disk}, NotFound, "kept for a project")
	w.do(stranger)
	w.do(&DeleteInstance{ID: "b"})
	w.gone("b", first)
	w.refuse(waiting("d", home), NoRoom, "data of another project")
}
