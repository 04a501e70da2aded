package cluster

// layerGiB returns the whole GiB that a snapshot or a replacement of a disk reserves in a SAN pool, and 0
// in any other.
func layerGiB(b VolumeBackend, sizeGiB int64) int64 {
	if !poolKinds[b.kind].layers {
		return 0
	}
	return sizeGiB + sizeGiB/128
}

// sanSpace sums up the layers that one command adds to each SAN pool.
type sanSpace map[string]int64

func (sum sanSpace) add(t *tables, b VolumeBackend, sizeGiB int64) *Error {
	if !poolKinds[b.kind].layers {
		return nil
	}
	sum[b.name] += layerGiB(b, sizeGiB)
	if free := t.poolFreeGiB(b, ""); sum[b.name] > free {
		return Errorf(NoRoom, "The pool %s has only %d of the %d GiB needed", b.name, free, sum[b.name])
	}
	return nil
}

// checkSANTakes refuses to replace volumes if their SAN pools cannot hold the old and the new ones at once.
func (t *tables) checkSANTakes(volumes []*Volume) *Error {
	sum := sanSpace{}
	for _, v := range volumes {
		if err := sum.add(t, v.Backend(), v.SizeGiB); err != nil {
			return err
		}
	}
	return nil
}
