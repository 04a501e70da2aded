package restore

import (
	"cmp"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// InPlace returns the command that gives a server the disks of a backup. typeName is for the volumes that
// the server no longer has. If its host is lost, only rollBack restores those, and the volumes that have
// survived. The warning says what is not restored.
func (p *Planner) InPlace(id cluster.InstanceID, typeName string, rollBack bool) (op *cluster.ReplaceServer, warning string, err error) {
	op = &cluster.ReplaceServer{Restore: p.Request()}
	if id != p.Backup.Saved.Server.ID {
		op.Server = id
	}
	if in, ok := p.View.Instance(id); ok && p.View.HostIsLost(in) {
		op.Lost = &cluster.LostHost{RollBack: rollBack}
		volumes := p.View.VolumesAfterLoss(in, p.Backup)
		warning = naming("These volumes are not in the backup, and are detached because their host is lost", volumes.Unsaved)
		if !rollBack {
			return op, strings.TrimSpace(naming("These volumes have survived, and keep their newer data", volumes.Survived) + " " + warning), nil
		}
	}
	return op, warning, p.addMissingVolumes(op, id, typeName)
}

func naming(sentence string, volumes []*cluster.Volume) string {
	if len(volumes) == 0 {
		return ""
	}
	var names []string
	for _, v := range volumes {
		names = append(names, cmp.Or(v.Name, string(v.ID)))
	}
	return sentence + ": " + strings.Join(names, ", ") + "."
}

// keepSettings gives a new server the present settings of the one whose place it takes. The key pair and
// the user data stay those of the backup, whose disks they were made for.
func keepSettings(spec, lost *cluster.Spec) {
	spec.Description, spec.Metadata, spec.Tags, spec.Access = lost.Description, lost.Metadata, lost.Tags, lost.Access
	spec.Scheduling = cluster.Scheduling{Zone: lost.Scheduling.Zone, Group: lost.Scheduling.Group, Hints: lost.Scheduling.Hints}
	if was, now := &spec.Flavor, &lost.Flavor; now.Ephemeral >= was.Ephemeral && (now.DiskGiB >= was.DiskGiB || spec.Boot.Volume) {
		spec.Flavor = *now
	}
}
