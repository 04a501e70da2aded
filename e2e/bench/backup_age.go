package main

import (
	"context"
	"fmt"
)

const (
	ageServers = 100
	ageDeleted = 3000
)

// measureBackupAge compares the nodes' CPU time for a backup in a new target with that in one which
// still keeps 3,000 deleted backups.
func measureBackupAge(ctx context.Context, b *bench) error {
	b.close()
	var clouds [2]*sweepCloud
	for i, rounds := range []int{1, ageDeleted / ageServers} {
		c, err := newSweepCloud(ctx, b.options, cloudSize{"servers": ageServers})
		if err != nil {
			return err
		}
		defer c.close()
		for range rounds {
			if _, err := c.backUpAndDelete(ctx); err != nil {
				return err
			}
		}
		clouds[i] = c
	}
	defer b.profile(ctx, clouds[1].testCluster)()
	var cpu [2][]float64
	for range b.runs {
		for i, c := range clouds {
			each, err := c.backUpAndDelete(ctx)
			if err != nil {
				return err
			}
			cpu[i] = append(cpu[i], each)
		}
	}
	b.add(
		figure{Name: "one backup and its deletion, in a new target", Unit: "ms", Values: cpu[0]},
		figure{Name: "one backup and its deletion, after 3,000 others", Unit: "ms", Values: cpu[1]},
		figure{Name: "one backup and its deletion, ratio", Unit: "times", Values: ratios(cpu[1], cpu[0]), Limit: maxBackupGrowth},
	)
	return nil
}

// backUpAndDelete takes a backup of each server and deletes it. It returns the milliseconds of CPU time for one.
func (c *sweepCloud) backUpAndDelete(ctx context.Context) (each float64, err error) {
	const path = "/cluster/v1/backups"
	servers, err := c.listIDs(ctx, "/compute/v2.1/servers?tags=bulk")
	if err != nil {
		return 0, err
	}
	used, err := c.cpuDuring(func() error {
		made := make([]struct{ Backup struct{ ID string } }, len(servers))
		for i, id := range servers {
			if err := c.user.post(ctx, path, wrap("backup", object{"server": id}), &made[i]); err != nil {
				return err
			}
		}
		if err := c.awaitList(ctx, path+"?status=creating&limit=1", true); err != nil {
			return err
		}
		for _, one := range made {
			var got struct{ Backup struct{ Status string } }
			if err := c.user.get(ctx, path+"/"+one.Backup.ID, &got); err != nil {
				return err
			}
			if got.Backup.Status != "available" {
				return fmt.Errorf("a backup has the status %q", got.Backup.Status)
			}
			if err := c.user.delete(ctx, path+"/"+one.Backup.ID); err != nil {
				return err
			}
		}
		return nil
	})
	for _, one := range used {
		each += millis(one) / float64(len(servers))
	}
	return each, err
}
