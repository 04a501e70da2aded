package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// job is a heading in a help page, with the commands below it.
type job struct{ title, commands string }

// jobs are the headings of the commands that have more than ten below them.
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
		{"Repair", "rescue unrescue recover scrub evacuate"},
		{"Save as an Image", "snapshot backup"},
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
		{"Create and Delete", "create protect delete recover"},
		{"Inspect and Test", "list show missing verify test"},
		{"Restore", "restore cancel-restore restore-project end-drill files"},
	},
	"volume": {
		{"Create and Change", "create set extend move delete"},
		{"Inspect", "list show"},
		{"Attach", "attach detach"},
		{"Protect and Repair", "snapshot recover"},
	},
	"load-balancer": {
		{"Load Balancers", "create list show stats failover delete"},
		{"Listeners", "add-listener remove-listener set-certificate"},
		{"Members", "add-member set-member remove-member"},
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
