package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

var server = machine{
	disks: []disk{
		{Path: "/dev/sda", Type: "disk", Size: 1 << 40, Serial: "007"},
		{Path: "/dev/sdb", Type: "disk", Size: 1 << 40, Serial: "used", FSType: "VMFS_volume_member"},
		{Path: "/dev/sdc", Type: "disk", Size: 1 << 40, Serial: "node", Children: []disk{{Path: "/dev/sdc4", PartLabel: installedLabel}}},
		{Path: "/dev/sdd", Type: "disk", Size: 1 << 40, Serial: "medium", MountPoint: "/run/medium"},
		{Path: "/dev/sde", Type: "disk", Size: 1 << 40, Serial: "answers", Children: []disk{{Path: "/dev/sde1", Label: answersLabel}}},
		{Path: "/dev/sdf", Type: "disk", Size: 1 << 30, Serial: "small"},
		{Path: "/dev/sdg", Type: "disk", Size: 1 << 40, Serial: "twin"},
		{Path: "/dev/sdh", Type: "disk", Size: 1 << 40, Serial: "twin"},
		{Path: "/dev/sdi", Type: "disk", Size: 1 << 40, Serial: "008"},
		{Path: "/dev/sdj", Type: "disk", Size: 2 << 30, Serial: "data 1", IDLink: "wwn-1"},
		{Path: "/dev/sdk", Type: "disk", Size: 2 << 30, Serial: "data2", IDLink: "wwn-2"},
		{Path: "/dev/sdl", Type: "disk", Size: 2 << 30, Serial: "data3", IDLink: "wwn-3", FSType: "xfs"},
		{Path: "/dev/sdm", Type: "disk", Size: 2 << 30, Serial: "pool", IDLink: "wwn-4", FSType: "xfs", Label: "kilonovapool"},
		{Path: "/dev/sdn", Type: "disk", Size: 2 << 30, Serial: "half", IDLink: "wwn-5", FSType: "linux_raid_member", Label: "any:kilonova-0a1b2c3d"},
		{Path: "/dev/sdo", Type: "disk", Size: 2 << 30, Serial: "first", IDLink: "wwn-6"},
		{Path: "/dev/sdp", Type: "disk", Size: 2 << 30, Serial: "second", IDLink: "wwn-6"},
	},
	nics: []nic{{"eno1", "52:54:00:00:00:01", false}, {"eno2", "52:54:00:00:00:0a", true},
		{"eno3", "52:54:00:00:00:03", false}, {"eno4", "52:54:00:00:00:04", false}},
}

const answers = `disk: 007
hostname: Host1.example.org
address: 192.0.2.11/255.255.255.0
gateway: 192.0.2.1
dns: [192.0.2.1, 192.0.2.2]
cluster: new
ssh-keys:
  - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA me
`

func planOf(t *testing.T, text string) (*plan, error) {
	path := filepath.Join(t.TempDir(), answersFile)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return readPlan(path, server)
}

// with returns the answers with lines that replace those of the same keys.
func with(changes string) string {
	text := answers
	for line := range strings.Lines(changes) {
		key, _, _ := strings.Cut(line, ":")
		text = regexp.MustCompile(`(?m)^`+key+`:.*\n( .*\n)*`).ReplaceAllString(text, "")
	}
	return text + changes
}

// A file that Notepad has saved configures the host on the one NIC that has a link.
func TestReadPlan_ConfiguresTheHost(t *testing.T) {
	p, err := planOf(t, "\ufeff"+strings.ReplaceAll(answers, "\n", " \r\n"))
	if err != nil || p.storage.system[0].Path != "/dev/sda" {
		t.Fatalf("got %+v, %v", p, err)
	}
	files := p.files()
	for name, want := range map[string]string{
		"etc/hosts":                             "192.0.2.11 host1.example.org host1\n",
		"etc/resolv.conf":                       "nameserver 192.0.2.1\nnameserver 192.0.2.2\n",
		"etc/systemd/network/20-br0.network":    "Address=192.0.2.11/24\nGateway=192.0.2.1\n",
		"etc/systemd/network/20-uplink.network": "=52:54:00:00:00:0a\n",
		"root/.ssh/authorized_keys":             " me\n",
	} {
		if !strings.Contains(files[name].text, want) {
			t.Errorf("%s lacks %q:\n%s", name, want, files[name].text)
		}
	}
	if _, ok := files["etc/ssh/sshd_config.d/root-password.conf"]; ok {
		t.Error("SSH takes root's password although there is a key")
	}
	if p, err := planOf(t, with("disk: used\nerase: Yes")); err != nil || p.storage.system[0].Path != "/dev/sdb" {
		t.Errorf("with erase: %+v, %v", p, err)
	}
}

// A usual server has a mirror, pools, a tagged bond with jumbo frames, and a second link.
func TestReadPlan_ConfiguresAUsualServer(t *testing.T) {
	p, err := planOf(t, with(`mirror-disk: 008
pools: {safe: [data 1, data2], fast: data3}
erase: yes
interface: [eno1, eno2]
bond-mode: LACP
vlan: 20
mtu: 9000
data-interface: eno3
data-vlan: 9
data-address: 10.0.9.11/24
console: ttyS1`))
	if err != nil {
		t.Fatal(err)
	}
	files := p.files()
	for name, want := range map[string]string{
		"etc/kilonova/setup": "pool add fast --node host1.example.org --device /dev/disk/by-id/wwn-3\n" +
			"pool add safe --node host1.example.org --device /dev/disk/by-id/wwn-1 --device /dev/disk/by-id/wwn-2\ncluster settings ",
		"etc/kilonova/enrol":                    "data_address=10.0.9.11\n",
		"etc/default/grub.d/serial-console.cfg": "console=ttyS1,",
		networkDir + "uplink.network":           "Bond=bond0\n",
		networkDir + "bond0.netdev":             "Mode=802.3ad\nMIIMonitorSec=100ms\nTransmitHashPolicy=layer3+4\nLACPTransmitRate=fast\n",
		networkDir + "bond0.network":            "MTUBytes=9000\n[Network]\nBridge=br0\n",
		networkDir + "br0.network":              "VLAN=br0.20\n",
		networkDir + "br0.20.network":           "Address=192.0.2.11/24\nGateway=192.0.2.1\n",
		networkDir + "data.network":             "VLAN=data.9\n",
		networkDir + "data.9.network":           "Address=10.0.9.11/24\n",
	} {
		if !strings.Contains(files[name].text, want) {
			t.Errorf("%s lacks %q:\n%s", name, want, files[name].text)
		}
	}
}

// The install guide's recipe for a bond must leave the installer's files, which hold the host's address.
func TestBondRecipe_OverwritesNoFileOfTheInstaller(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operations/bridges.md")
	written := regexp.MustCompile(`cat >/(etc/systemd/network/\S+)`).FindAllSubmatch(page, -1)
	if err != nil || len(written) == 0 {
		t.Fatalf("the guide has no recipe: %v", err)
	}
	p, err := planOf(t, with("interface: eno1 eno2"))
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range written {
		name := string(match[1])
		// Of several files that match a link, the first by name applies.
		if _, exists := p.files()[name]; exists || strings.Contains(name, "br0") == (name < networkDir) {
			t.Errorf("%s takes the wrong place among the installer's files", name)
		}
	}
}

func TestReadPlan_NamesWhatIsWrong(t *testing.T) {
	const someKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA me"
	for changes, want := range map[string]string{
		"disk:":                      "disk in kilonova.yaml: an answer is required",
		"disk: /dev/sdc4":            "no disk",
		"disk: sda":                  "serial number",
		"disk: used":                 "erase: yes",
		"disk: used\nerase: maybe":   "erase in",
		"disk: node\nerase: yes":     "already has Kilonova",
		"disk: medium\nerase: yes":   "in use",
		"disk: answers\nerase: yes":  "in use",
		"disk: small":                "smaller",
		"disk: twin":                 "matches both",
		"disks: sda":                 "unknown key",
		"hostname: a;reboot":         "not a host name",
		"interface: eno9":            "no NIC",
		"interface: ','":             "names no NIC",
		"interface: [eno1, eno1]":    "named twice",
		"data-interface: eno2":       "named twice",
		"data-interface: eno1":       "data-address in kilonova.yaml: an answer is required",
		"data-address: 10.0.9.11/24": "needs data-interface",
		"data-interface: eno1\ndata-address: 192.0.2.12/24": "another subnet",
		"bond-mode: lacp":                      "several NICs",
		"interface: eno1 eno2\nbond-mode: rr":  "the mode is",
		"vlan: 4095":                           "1 to 4094",
		"mtu: 90000":                           "1280 to",
		"console: ttyS2":                       "neither",
		"mirror-disk: 007":                     "named twice",
		"mirror-disk: small":                   "smaller",
		"mirror-disk: sdi":                     "serial number",
		"mirror-disk: node\nerase: yes":        "already has Kilonova",
		"pools: data2":                         "NAME=DISK",
		"pools: {a: }":                         "NAME=DISK",
		"pools: {local: data2}":                "cannot name a pool",
		"pools: {a: data2, b: data2}":          "named twice",
		"pools: {a: 007}":                      "named twice",
		"pools: {a: data3}":                    "erase: yes",
		"pools: {a: pool}\nerase: yes":         "already has Kilonova",
		"pools: {a: half}\nerase: yes":         "already has Kilonova",
		"pools: {a: first}":                    "shares its link",
		"pools: {a: sdk}":                      "serial number",
		"pools: {a: 008}":                      "no link",
		"address: 192.0.2.11":                  "address in",
		"address: 192.0.2.255/24":              "cannot be",
		"gateway: 192.0.3.1":                   "not another address",
		"dns: {a: b}":                          "list of texts",
		"ntp: 192.0.2.300":                     "ntp in",
		"cluster: $(reboot)":                   "neither",
		"token: kn1.a":                         "needs no token",
		"cluster: 192.0.2.9\ntoken: kn1.":      "incomplete",
		"root-password: Summer 2026 #1":        "single quotes",
		"ntp: ntp.example.org\ndns:":           "without a DNS server",
		"ssh-keys: " + someKey + " " + someKey: "on one line",
		"root-password: Summer 2026 # 1":       "single quotes",
		"root-password: short":                 "8 to 72",
		"root-password: !Secret123":            "single quotes",
		"root-password: !My password1":         "single quotes",
		"root-password: &Secret123":            "single quotes",
		"root-password: *Secret123":            "single quotes",
		"root-password: #Secret123":            "single quotes",
		"root-password-hash: secret":           "not a hash",
		"ssh-keys: ssh-rsa x":                  "not a public key",
		"ssh-keys:":                            "needs root-password",
	} {
		if _, err := planOf(t, with(changes)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", changes, err, want)
		}
	}
}

// The user mistypes a disk and a password, and is asked again. Only the word "erase" confirms.
func TestAskPlan_RepeatsQuestionsAndNeedsConfirmation(t *testing.T) {
	const typed = "\nsdd\nsdb\nsdb\nsdi\nfast=sdi\nfast=sdj\nhost1\n\n\n\n192.0.2.11/24\n\neno1\n\n\n\n192.0.2.9\n\npassword1\npassword2\n pass word\n pass word\n"
	var out strings.Builder
	for _, last := range []string{"", "\n", "y\n"} {
		if _, err := newDialog(strings.NewReader(typed+last), &out).askPlan(server); err == nil {
			t.Errorf("%q counts as a confirmation", last)
		}
	}
	p, err := newDialog(strings.NewReader(typed+"erase\n"), &out).askPlan(server)
	if err != nil {
		t.Fatalf("%v:\n%s", err, &out)
	}
	if strings.Join(paths(p.storage.disks()), " ") != "/dev/sdb /dev/sdi /dev/sdj" ||
		p.network.host.nics[0].name != "eno2" || p.network.guests.nics[0].name != "eno1" || p.join != "192.0.2.9" ||
		bcrypt.CompareHashAndPassword([]byte(p.passwordHash), []byte(" pass word")) != nil {
		t.Errorf("the plan is %+v", p)
	}
}

// Whatever a file says, the disk is one that may be erased, and the shell finds no syntax in the answers.
func FuzzReadPlan(f *testing.F) {
	f.Add(answers)
	f.Add(with("disk: used\nerase: yes\ncluster: 2001:db8::1\nntp: a.example, 192.0.2.1"))
	plain := regexp.MustCompile(`^(\w+=[\w.:-]*\n){4}$`)
	f.Fuzz(func(t *testing.T, text string) {
		p, err := planOf(t, text)
		forbidden := func(d chosenDisk) bool { return d.unusable(minPoolGiB) != "" || d.hasKilonova() }
		if err == nil && (slices.ContainsFunc(p.storage.disks(), forbidden) || !plain.MatchString(p.files()["etc/kilonova/enrol"].text)) {
			t.Errorf("the plan is %+v", p)
		}
	})
}

func TestReadPlan_EncryptsOnlyWithATPM(t *testing.T) {
	path, withTPM := filepath.Join(t.TempDir(), answersFile), server
	withTPM.hasTPM = true
	for _, c := range []struct {
		m               machine
		answer, refusal string
		encrypts        bool
	}{
		{withTPM, "encrypt: yes", "", true}, {withTPM, "", "", true}, {withTPM, "encrypt: no", "", false}, {server, "", "", false},
		{server, "encrypt: yes", "no TPM 2.0", false}, {withTPM, "encrypt: perhaps", "encrypt in", false},
	} {
		if err := os.WriteFile(path, []byte(answers+c.answer), 0o600); err != nil {
			t.Fatal(err)
		}
		p, err := readPlan(path, c.m)
		if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%q: %v", c.answer, err)
		} else if err == nil {
			if _, waits := p.files()["etc/systemd/system/libvirtd.service.d/encrypted.conf"]; waits != c.encrypts {
				t.Errorf("%q: libvirt waits for an encrypted partition: %t", c.answer, waits)
			}
		}
	}
}
