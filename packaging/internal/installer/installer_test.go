package main

import (
	"os"
	"path/filepath"
	"regexp"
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
	},
	nics: []nic{{"eno1", "52:54:00:00:00:01", false}, {"eno2", "52:54:00:00:00:0a", true}},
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
	if err != nil || p.disk.Path != "/dev/sda" {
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
	if p, err := planOf(t, with("disk: used\nerase: Yes")); err != nil || p.disk.Path != "/dev/sdb" {
		t.Errorf("with erase: %+v, %v", p, err)
	}
}

func TestReadPlan_NamesWhatIsWrong(t *testing.T) {
	for changes, want := range map[string]string{
		"disk:":                           "disk in kilonova.yaml: an answer is required",
		"disk: /dev/sdc4":                 "no disk",
		"disk: sda":                       "serial number",
		"disk: used":                      "erase: yes",
		"disk: used\nerase: maybe":        "erase in",
		"disk: node\nerase: yes":          "already has Kilonova",
		"disk: medium\nerase: yes":        "in use",
		"disk: answers\nerase: yes":       "in use",
		"disk: small":                     "smaller",
		"disk: twin":                      "matches both",
		"disks: sda":                      "unknown key",
		"hostname: a;reboot":              "not a host name",
		"interface: eno3":                 "no NIC",
		"address: 192.0.2.11":             "address in",
		"address: 192.0.2.255/24":         "cannot be",
		"gateway: 192.0.3.1":              "not another address",
		"dns: {a: b}":                     "list of texts",
		"ntp: 192.0.2.300":                "ntp in",
		"cluster: $(reboot)":              "neither",
		"token: kn1.a":                    "needs no token",
		"cluster: 192.0.2.9\ntoken: kn1.": "incomplete",
		"root-password: short":            "8 to 72",
		"root-password: !Secret123":       "single quotes",
		"root-password: !My password1":    "single quotes",
		"root-password: &Secret123":       "single quotes",
		"root-password: *Secret123":       "single quotes",
		"root-password: #Secret123":       "single quotes",
		"root-password-hash: secret":      "not a hash",
		"ssh-keys: ssh-rsa x":             "not a public key",
		"ssh-keys:":                       "needs root-password",
	} {
		if _, err := planOf(t, with(changes)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", changes, err, want)
		}
	}
}

// The user mistypes a disk and a password, and is asked again. Only the word "erase" confirms.
func TestAskPlan_RepeatsQuestionsAndNeedsConfirmation(t *testing.T) {
	const typed = "\nsdd\nsdb\nhost1\n\neno1\n192.0.2.11/24\n\n\n\n192.0.2.9\n\npassword1\npassword2\n pass word\n pass word\n"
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
	if p.disk.Path != "/dev/sdb" || p.nic.name != "eno2" || p.guestNIC.name != "eno1" || p.join != "192.0.2.9" ||
		bcrypt.CompareHashAndPassword([]byte(p.passwordHash), []byte(" pass word")) != nil {
		t.Errorf("the plan is %+v", p)
	}
}

// Whatever a file says, the disk is one that may be erased, and the shell finds no syntax in the answers.
func FuzzReadPlan(f *testing.F) {
	f.Add(answers)
	f.Add(with("disk: used\nerase: yes\ncluster: 2001:db8::1\nntp: a.example, 192.0.2.1"))
	plain := regexp.MustCompile(`^(\w+=[\w.:-]*\n){3}$`)
	f.Fuzz(func(t *testing.T, text string) {
		p, err := planOf(t, text)
		if err == nil && (p.disk.unusable() != "" || p.disk.hasKilonova() || !plain.MatchString(p.files()["etc/kilonova/enrol"].text)) {
			t.Errorf("the plan is %+v", p)
		}
	})
}
