package placement

import "github.com/kilonova/kilonova/cluster"

// ForWithdrawal makes the request that an instance would have if it were withdrawn from its node.
// Its local volumes there have no files yet, so they do not tie it to that node.
func ForWithdrawal(v *cluster.View, in *cluster.Instance) Request {
	free := *in
	free.Spec.Scheduling.Host, free.Spec.Scheduling.Forced = "", false
	needs := v.VolumeNeeds(in.ID)
	return withoutVolumes(v, &free).withVolumes(v, cluster.VolumeNeeds{
		Shared: needs.Shared, Pools: needs.Pools, Storage: needs.Storage,
		DiskGiB: needs.DiskGiB + needs.ComeGiB, NewInPools: needs.NewInPools.Add(needs.ComeToPools),
	})
}
