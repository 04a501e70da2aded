package clusterapi

import (
	"cmp"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/recyclebin"
)

// ServerOptions tells a client which choices for a server can work, where the OpenStack APIs do not.
type ServerOptions struct {
	// CustomSizes is true if the caller may ask for a size that no flavor has.
	CustomSizes bool `json:"custom_sizes"`

	// UnreachableVolumeTypes has the IDs of the caller's volume types whose storage no host has.
	UnreachableVolumeTypes []string `json:"unreachable_volume_types"`

	// RecycleBinSeconds is how long a server that is deleted through this node can be restored.
	RecycleBinSeconds int64 `json:"recycle_bin_seconds"`

	// DeclinesRecycleBin is true if the servers of the caller's project are erased at once anyway.
	DeclinesRecycleBin bool `json:"declines_recycle_bin,omitempty"`

	// DefaultHA is true if new servers of the caller's project get HA unless they decline it.
	DefaultHA bool `json:"default_ha,omitempty"`

	// ClusterBackups has the times of the enabled schedules that back up all projects, which members cannot list.
	ClusterBackups []string `json:"cluster_backups,omitempty"`

	// NoFileRestore says why this node cannot restore single files from backups.
	NoFileRestore string `json:"no_file_restore,omitempty"`
}

var ShowServerOptions = route("GET /server-options", forReaders, classRead, (*call).serverOptions,
	spec{summary: "Show which sizes and volume types can be used", doc: "#servers"})

func (c *call) serverOptions() (ServerOptions, error) {
	options := ServerOptions{CustomSizes: c.admin || c.view.Settings().CustomSizes.Allowed, UnreachableVolumeTypes: []string{}}
	options.RecycleBinSeconds = int64(cmp.Or(c.view.Settings().RecycleBin, c.DeferredDelete).Seconds())
	options.DeclinesRecycleBin = recyclebin.Declines(c.view, c.project)
	if p, ok := c.view.Project(c.project); ok {
		options.DefaultHA = p.HA()
	}
	for schedule := range c.view.BackupSchedulesOf("") {
		if schedule.Of.AllProjects && !schedule.Disabled && !schedule.Snapshots {
			options.ClusterBackups = append(options.ClusterBackups, schedule.Calendar)
		}
	}
	if files, ok := c.Files.(interface{ Obstacle() string }); ok { // It says why it cannot work on this host.
		options.NoFileRestore = files.Obstacle()
	}
	for _, t := range c.view.VolumeTypes() {
		if (c.admin || t.OpenTo(c.project)) && !anyHostReaches(c.view, t.Backend()) {
			options.UnreachableVolumeTypes = append(options.UnreachableVolumeTypes, t.ID)
		}
	}
	return options, nil
}

func anyHostReaches(view *cluster.View, backend cluster.VolumeBackend) bool {
	for n := range view.Hypervisors() {
		if n.ReachesBackend(backend) {
			return true
		}
	}
	return false
}
