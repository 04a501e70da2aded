package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// job is a heading in a help page, with the commands below it.
type job struct{ title, commands string }

// jobs are the headings of the commands that have more than ten below them, or some for repairs. Those
// come last.
var jobs = map[string][]job{
	"": {
		{"Servers", "server volume image flavor template keypair import"},
		{"Protection", "status backup snapshot standby recycle-bin"},
		{"Networks", "network subnet router floating-ip port security-group load-balancer"},
		{"Users and Projects", "login logout project user role quota ldap sso"},
		{"Hosts and Storage", "cluster node pool ceph san device"},
		{"Monitoring and Support", "events mail webhook support-bundle version"},
	},
	"server": {
		{"Create and Change", "create clone set resize confirm revert rebuild delete"},
		{"Inspect", "list show tree top usage history why"},
		{"Power", "start stop reboot power-off pause unpause suspend resume shelve unshelve"},
		{"Access", "console console-log exec operator lock unlock"},
		{"Hardware", "devices nic cdrom certificates"},
		{"Move", "migrate move-disks move-project"},
		{"Save as an Image", "snapshot backup"},
		{"Repair", "rescue unrescue recover scrub evacuate"},
	},
	"node": {
		{"Add and Remove", "check init token join run leave remove"},
		{"Inspect", "list show usage system log disks devices cells recovery-key"},
		{"Maintain", "drain undrain reboot power-on bmc prepare-poweroff"},
		{"Recover", "replace confirm-dead recover guest"},
	},
	"cluster": {
		{"Inspect", "show check verify capacity cpu-model"},
		{"Configure", "protect settings export apply grants certificate rotate-ca rotate-gossip-key"},
		{"Maintain", "roll rebalance failover shutdown start"},
		{"Recover", "backup confirm-restore"},
	},
	"backup": {
		{"Set Up", "target schedule"},
		{"Create and Delete", "create protect delete"},
		{"Inspect and Test", "list show missing verify test"},
		{"Restore", "restore cancel-restore restore-project end-drill files"},
		{"Repair", "recover"},
	},
	"volume": {
		{"Create and Change", "create set extend move delete"},
		{"Inspect", "list show"},
		{"Attach", "attach detach"},
		{"Protect", "snapshot"},
		{"Repair", "recover"},
	},
	"ceph": {
		{"Manage", "add list show set remove"},
		{"Repair", "unfence"},
	},
	"pool": {
		{"Manage", "add list show set grow drain remove"},
		{"Repair", "check unfence"},
	},
	"load-balancer": {
		{"Load Balancers", "create list show stats delete"},
		{"Listeners", "add-listener remove-listener set-certificate"},
		{"Members", "add-member set-member remove-member"},
		{"Repair", "failover"},
	},
}

// groupByJob puts the commands below cmd under their headings.
func groupByJob(cmd *cobra.Command) {
	for _, j := range jobs[pathOf(cmd)] {
		cmd.AddGroup(&cobra.Group{ID: j.title, Title: j.title + ":"})
		names := strings.Fields(j.commands)
		for _, sub := range cmd.Commands() {
			if slices.Contains(names, sub.Name()) {
				sub.GroupID = j.title
			}
		}
	}
}
