package volumes

import (
	"context"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// withSingleWriter runs do, which fixes the content of the volumes. It returns an error if more than one instance
// may have written to a multiattach volume meanwhile, because the copy could then be inconsistent.
func (l *Loop) withSingleWriter(ctx context.Context, all []*cluster.Volume, do func() error) error {
	if err := l.checkDefinitions(ctx, all...); err != nil {
		return err
	}
	all = slices.DeleteFunc(slices.Clone(all), func(vol *cluster.Volume) bool { return !vol.Traits.Multiattach || vol.Traits.ReadOnly })
	if len(all) == 0 {
		return do()
	}
	before, err := l.attachedInstances(ctx, all)
	if err == nil {
		err = do()
	}
	if err != nil {
		return err
	}
	after, err := l.attachedInstances(ctx, all)
	if err == nil && !slices.Equal(before, after) {
		err = cluster.Errorf(cluster.Unavailable, "a server with one of the volumes was started, stopped or changed while they were being copied")
	}
	return err
}

// attachedInstances lists the instances that have the volumes, each with its generation, which a
// start or a stop increases.
func (l *Loop) attachedInstances(ctx context.Context, all []*cluster.Volume) ([]string, error) {
	now, err := l.cfg.Cluster.Read(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, old := range all {
		vol, ok := now.Volume(old.ID)
		if !ok {
			return nil, fmt.Errorf("volume %s no longer exists", old.ID)
		}
		if err := now.SeveralWrite(vol); err != nil {
			return nil, err
		}
		for _, a := range vol.Attachments {
			if in, ok := now.Instance(a.Instance); ok {
				names = append(names, fmt.Sprintf("%s %s %d", vol.ID, in.ID, in.Generation))
			}
		}
	}
	return names, nil
}
