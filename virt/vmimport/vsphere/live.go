package vsphere

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vmware/govmomi/property"
	"github.com/vmware/govmomi/vim25/methods"
	"github.com/vmware/govmomi/vim25/mo"
	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// live reads the base disks of a running machine below a snapshot. It removes the snapshot before
// the shutdown, so that the merge is no part of the downtime. Change IDs stay valid without it.
type live struct {
	*describer
	vmimport.LiveOptions
	vm    types.ManagedObjectReference
	since map[string]types.QueryChangedDiskAreas // by a disk's file
}

// snapshots returns all snapshots in trees.
func snapshots(trees []types.VirtualMachineSnapshotTree) (all []types.VirtualMachineSnapshotTree) {
	for _, s := range trees {
		all = append(append(all, s), snapshots(s.ChildSnapshotList)...)
	}
	return all
}

// hasOnlySnapshot reports whether a machine has one snapshot, whose name has a prefix.
func hasOnlySnapshot(vm mo.VirtualMachine, prefix string) bool {
	return vm.Snapshot != nil && len(snapshots(vm.Snapshot.RootSnapshotList)) == 1 && strings.HasPrefix(vm.Snapshot.RootSnapshotList[0].Name, prefix)
}

// flatDisks returns the backings of a machine's ordinary disks.
func flatDisks(c *types.VirtualMachineConfigInfo) map[*types.VirtualDisk]*types.VirtualDiskFlatVer2BackingInfo {
	all := map[*types.VirtualDisk]*types.VirtualDiskFlatVer2BackingInfo{}
	for _, device := range c.Hardware.Device {
		if disk, ok := device.(*types.VirtualDisk); ok {
			if flat, ok := disk.Backing.(*types.VirtualDiskFlatVer2BackingInfo); ok {
				all[disk] = flat
			}
		}
	}
	return all
}

func (l *live) retrieve(ctx context.Context, of types.ManagedObjectReference, into any, properties ...string) error {
	return l.login.retry(ctx, isTransient, func() error {
		if err := l.logIn(ctx); err != nil {
			return err
		}
		return property.DefaultCollector(l.client).RetrieveOne(ctx, of, properties, into)
	})
}

// request sends a request that changes the machine. It is repeated only after an answer that asks
// for patience, because one without an answer has probably taken effect.
func request[Req, Res any](ctx context.Context, l *live, method func(context.Context, soap.RoundTripper, Req) (Res, error), req Req) (res Res, err error) {
	err = l.login.retry(ctx, isBusy, func() error {
		res, err = method(ctx, l.client, req)
		return err
	})
	return res, err
}

func (l *live) current(ctx context.Context) (vm mo.VirtualMachine, err error) {
	if err = l.retrieve(ctx, l.vm, &vm, machineProperties...); err == nil && vm.Config == nil {
		err = errors.New("its configuration cannot be read")
	}
	return vm, err
}

// await polls a task, because a merge can outlast any request and the session.
func (l *live) await(ctx context.Context, ref types.ManagedObjectReference) (result any, err error) {
	for polls := 1; ; polls++ {
		var task mo.Task
		switch err := l.retrieve(ctx, ref, &task, "info"); {
		case err != nil, task.Info.State == types.TaskInfoStateSuccess:
			return task.Info.Result, err
		case task.Info.Error != nil:
			return nil, fmt.Errorf("vSphere's task failed: %s", task.Info.Error.LocalizedMessage)
		case !backoff.Sleep(ctx, backoff.Policy{Min: 50 * time.Millisecond, Max: 2 * time.Second}.After(polls)):
			return nil, ctx.Err()
		}
	}
}

func (l *live) Plan(ctx context.Context) (vmimport.WarmPlan, error) {
	plan := vmimport.WarmPlan{Untracked: map[string]string{}, Snapshot: "The run takes a snapshot in vSphere, and removes it before the shutdown."}
	vm, err := l.current(ctx)
	if err != nil || vm.Snapshot != nil && !hasOnlySnapshot(vm, l.Prefix) {
		return plan, cmp.Or(err, errors.New("it has a snapshot that this import did not take"))
	}
	for disk, flat := range flatDisks(vm.Config) {
		if flat.DiskMode != string(types.VirtualDiskModePersistent) {
			return plan, fmt.Errorf("%s has the mode %s, which snapshots leave out", diskName(disk), flat.DiskMode)
		}
		if on := vm.Config.ChangeTrackingEnabled; on == nil || !*on {
			plan.Untracked[diskName(disk)] = "Changed Block Tracking is off"
		}
	}
	stores, err := l.datastores(ctx, vm.Config)
	for _, store := range stores {
		if store.Type == string(types.HostFileSystemVolumeFileSystemTypeVMFS) {
			plan.Doubt = fmt.Sprintf("the datastore %s has VMFS, whose version 6 locks a running machine's disks", store.Name)
		}
	}
	if err != nil || vm.Snapshot != nil { // Its removal frees space, and must not be refused for a lack of it.
		return plan, err
	}
	return plan, checkRoom(stores, nil)
}

// datastores describes the datastores of a machine's disks.
func (l *live) datastores(ctx context.Context, c *types.VirtualMachineConfigInfo) (all []types.DatastoreSummary, _ error) {
	var seen []types.ManagedObjectReference
	for _, flat := range flatDisks(c) {
		if flat.Datastore == nil || slices.Contains(seen, *flat.Datastore) {
			continue
		}
		var store mo.Datastore
		if err := l.retrieve(ctx, *flat.Datastore, &store, "summary"); err != nil {
			return nil, err
		}
		seen, all = append(seen, *flat.Datastore), append(all, store.Summary)
	}
	return all, nil
}

func checkRoom(stores []types.DatastoreSummary, err error) error {
	for _, store := range stores {
		err = cmp.Or(err, vmimport.CheckRoom("the datastore "+store.Name, store.FreeSpace))
	}
	return err
}

func (l *live) Begin(ctx context.Context) (*vmimport.Snapshot, error) {
	res, err := request(ctx, l, methods.CreateSnapshot_Task, &types.CreateSnapshot_Task{This: l.vm, Name: l.Name,
		Description: "Kilonova is copying this machine, and removes this snapshot afterwards."})
	if err != nil {
		return nil, err
	}
	result, err := l.await(ctx, res.Returnval)
	if err != nil {
		return nil, err
	}
	ref, _ := result.(types.ManagedObjectReference)
	var taken mo.VirtualMachineSnapshot
	if err := l.retrieve(ctx, ref, &taken, "config"); err != nil {
		return nil, err
	}
	l.since = map[string]types.QueryChangedDiskAreas{}
	for disk, flat := range flatDisks(&taken.Config) {
		l.since[flat.FileName] = types.QueryChangedDiskAreas{This: l.vm, DeviceKey: disk.Key, ChangeId: flat.ChangeId}
	}
	return &vmimport.Snapshot{
		Open: func(ctx context.Context, d vmimport.Disk) (*vmimport.Content, error) {
			if _, found := l.since[d.Origin]; !found {
				return nil, errors.New("it was moved, or has another snapshot")
			}
			return l.open(ctx, d.Origin, d.Bytes)
		},
		Probe: func(ctx context.Context, d vmimport.Disk) error { return l.probe(ctx, d.Origin, d.Bytes) },
		End:   func(ctx context.Context) error { return l.Remove(ctx, l.Name) },
		Room:  func(ctx context.Context) error { return checkRoom(l.datastores(ctx, &taken.Config)) },
	}, nil
}

func (l *live) Shutdown(ctx context.Context) error {
	_, err := request(ctx, l, methods.ShutdownGuest, &types.ShutdownGuest{This: l.vm})
	return err
}

// Off does not believe the power state of a machine whose host is out of reach.
func (l *live) Off(ctx context.Context) (bool, error) {
	var vm mo.VirtualMachine
	err := l.retrieve(ctx, l.vm, &vm, "runtime.powerState", "runtime.connectionState")
	return vm.Runtime.PowerState == types.VirtualMachinePowerStatePoweredOff && vm.Runtime.ConnectionState == types.VirtualMachineConnectionStateConnected, err
}

// Changes needs no snapshot, because the machine is off. vSphere refuses a change ID from before a reset of the tracking.
func (l *live) Changes(ctx context.Context, d vmimport.Disk) (vmimport.Extents, error) {
	query, changes := l.since[d.Origin], vmimport.Extents{}
	if query.ChangeId == "" {
		return nil, errors.New("vSphere gave no change ID")
	}
	for query.StartOffset < d.Bytes {
		var res *types.QueryChangedDiskAreasResponse
		if err := l.login.retry(ctx, isTransient, func() (err error) {
			res, err = methods.QueryChangedDiskAreas(ctx, l.client, &query)
			return err
		}); err != nil {
			return nil, err
		}
		got := res.Returnval
		if got.StartOffset > query.StartOffset || got.StartOffset+got.Length <= query.StartOffset {
			return nil, fmt.Errorf("vSphere's changes leave out offset %d", query.StartOffset)
		}
		for _, area := range got.ChangedArea {
			changes = append(changes, virt.Extent{Offset: area.Start, Length: area.Length})
		}
		query.StartOffset = got.StartOffset + got.Length
	}
	return changes, nil
}

func (l *live) Remove(ctx context.Context, prefix string) error {
	vm, err := l.current(ctx)
	if err != nil || vm.Snapshot == nil {
		return err
	}
	for _, s := range snapshots(vm.Snapshot.RootSnapshotList) {
		if !strings.HasPrefix(s.Name, prefix) {
			continue
		}
		res, err := request(ctx, l, methods.RemoveSnapshot_Task, &types.RemoveSnapshot_Task{This: s.Snapshot, RemoveChildren: false, Consolidate: new(true)})
		if err == nil {
			_, err = l.await(ctx, res.Returnval)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *live) Describe(ctx context.Context) (*vmimport.Machine, error) {
	vm, err := l.current(ctx)
	return l.machine(vm), err
}
