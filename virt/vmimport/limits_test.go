package vmimport

import (
	"fmt"
	"strings"
	"testing"
)

// A small descriptor cannot expand to a large description. A long licence does no harm.
func TestDescriptors_LimitWhatTheyExpandTo(t *testing.T) {
	repeat := strings.Repeat
	const disk, nic = "<Item><ResourceType>17</ResourceType><HostResource>f</HostResource></Item>", "<Item><ResourceType>10</ResourceType></Item>"
	system := func(items string) string {
		return "<VirtualSystem><VirtualHardwareSection>" + items + "</VirtualHardwareSection></VirtualSystem>"
	}
	ovf := func(nameBytes int, systems string) error {
		_, err := DescribeOVF([]byte(`<Envelope><References><File id="f" href="` + repeat("n", nameBytes) + `"/></References>` + systems + "</Envelope>"))
		return err
	}
	_, libvirt := parseLibvirt([]byte("<domain><devices>"+repeat("<interface/>", 257)+"</devices></domain>"), nil)
	_, proxmox := parseProxmox([]byte("name: "+repeat("n", 2000)), "1.conf", nil)
	for i, tc := range []struct {
		err  error
		want string
	}{
		{ovf(250_000, repeat(system(repeat(disk, 256)), 12)), "longer than 1024 bytes"},
		{ovf(1000, repeat(system(repeat(disk, 256)), 2)), "256 KiB together"},
		{ovf(1, repeat(system(repeat(nic, 256)), 9)), "2048 disks and NICs"},
		{ovf(1, system(system(disk))), "inside another"},
		{ovf(1, system(repeat("<a/>", 5000))), "too many elements"},
		{ovf(1, system(disk)+"<License>"+repeat("n", 250_000)+"</License>"), "<nil>"},
		{libvirt, "256 disks or NICs"},
		{proxmox, "longer than 1024 bytes"},
	} {
		if !strings.Contains(fmt.Sprint(tc.err), tc.want) {
			t.Errorf("descriptor %d gives %v, want %q", i, tc.err, tc.want)
		}
	}
}
