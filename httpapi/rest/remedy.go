package rest

import (
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Remedy is an action that ends a finding or a refusal, and that the caller's role can take.
type Remedy struct {
	Action cluster.Remedy `json:"action"`

	// Objects are those that the action is for. An action that sets something up for the cluster or
	// the project has none.
	Type    string `json:"type,omitempty"` // as in events
	Objects []Ref  `json:"objects,omitempty"`
}

// Ref names an object.
type Ref struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// remedyAction says who may take an action, and how the command line takes it.
type remedyAction struct {
	role string

	// commands has a command for each type of object, or for "" if the action takes none. {object}
	// stands for the objects, and words in capitals are for the user to replace.
	commands map[string]string
}

func action(role, objectType, command string) remedyAction {
	return remedyAction{role, map[string]string{objectType: command}}
}

// remedyActions is the one table from remedies to commands. The web UI has one from remedies to buttons.
var remedyActions = map[cluster.Remedy]remedyAction{
	"add_alerts":       action(cluster.RoleAdmin, "", "mail add NAME --to ADDRESS --server HOST"),
	"add_host":         action(cluster.RoleAdmin, "", "node token create"),
	"heed_takeovers":   action(cluster.RoleAdmin, "backup_target", "backup target set {object} --ignore-takeovers=false"),
	"protect":          action(cluster.RoleAdmin, "", "cluster protect"),
	"protect_as_root":  action(cluster.RoleAdmin, "", "cluster protect --dir PATH"),
	"reserve_capacity": action(cluster.RoleAdmin, "", "cluster settings --reserve-nodes 1"),
	"resume_failover":  action(cluster.RoleAdmin, "", "cluster failover resume"),
	"schedule_backups": action(cluster.RoleMember, "", "backup schedule create NAME --project PROJECT --keep-daily 7"),
	"turn_on_ha":       action(cluster.RoleMember, "server", "server set {object} --ha"),
	"back_up": {cluster.RoleMember, map[string]string{
		"server": "backup create --server {object}", "volume": "backup create --volume {object}",
	}},
	"delete_schedule": {cluster.RoleMember, map[string]string{
		"backup_schedule": "backup schedule delete {object}", "snapshot_schedule": "snapshot schedule delete {object}",
	}},
	"run_schedule": {cluster.RoleMember, map[string]string{
		"backup_schedule": "backup schedule run {object}", "snapshot_schedule": "snapshot schedule run {object}",
	}},

	cluster.RemedyAddOffSite:     action(cluster.RoleAdmin, "", "cluster protect --off-site --s3 URL"),
	cluster.RemedyAddTarget:      action(cluster.RoleAdmin, "", "backup target add NAME --dir PATH"),
	cluster.RemedyCancelRestore:  action(cluster.RoleMember, "server", "backup cancel-restore {object} --discard-writes"),
	cluster.RemedyConfirmDead:    action(cluster.RoleAdmin, "node", "node confirm-dead {object}"),
	cluster.RemedyDeleteStandby:  action(cluster.RoleAdmin, "project", "standby delete {object}"),
	cluster.RemedyDeleteTemplate: action(cluster.RoleMember, "template", "template delete {object}"),
	cluster.RemedyEraseDeleted:   action(cluster.RoleMember, "server", "recycle-bin erase {object}"),
	cluster.RemedyRaiseQuota:     action(cluster.RoleAdmin, "project", "quota set {object} --QUOTA LIMIT"),
	cluster.RemedyReclaim:        action(cluster.RoleAdmin, "project", "standby reclaim {object}"),
	cluster.RemedyRecoverServer:  action(cluster.RoleAdmin, "server", "server recover {object}"),
	cluster.RemedyRecoverVolume:  action(cluster.RoleAdmin, "volume", "volume recover {object}"),
	cluster.RemedyReplaceNode:    action(cluster.RoleAdmin, "node", "node replace {object}"),
	cluster.RemedyRestoreDeleted: action(cluster.RoleMember, "server", "recycle-bin restore {object}"),
	cluster.RemedyShowQuota:      action(cluster.RoleReader, "project", "quota show {object}"),
	cluster.RemedyStartCluster:   action(cluster.RoleAdmin, "", "cluster start"),
}

// Remedies returns each action with each type of object that it takes, sorted.
func Remedies() (all []Remedy) {
	for _, name := range slices.Sorted(maps.Keys(remedyActions)) {
		for _, objectType := range slices.Sorted(maps.Keys(remedyActions[name].commands)) {
			all = append(all, Remedy{Action: name, Type: objectType})
		}
	}
	return all
}

// Command writes the remedy as a command. Each argument must be an ID, or come from Argument.
func (r Remedy) Command(arguments ...string) string {
	return "kilonova " + strings.ReplaceAll(remedyActions[r.Action].commands[r.Type], "{object}", strings.Join(arguments, " "))
}

var plainWord = lazyregexp.New(`^[a-zA-Z0-9][a-zA-Z0-9._-]*$`)

// Argument returns how a command names an object: by its name if a shell leaves that alone, or else by its ID.
func Argument(name, id string) string {
	if plainWord.MatchString(name) {
		return name
	}
	return id
}
