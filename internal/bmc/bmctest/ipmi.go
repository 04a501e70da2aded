package bmctest

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
)

// The files of ipmi_sim, as ipmi_lan(5) and ipmi_sim_cmd(5) describe them. Its chassis_control
// program passes each request to the test through two FIFOs.
const (
	lanConf = `name "bmc"
set_working_mc 0x20
startlan 1
  addr %s %d
  priv_limit admin
  allowed_auths_operator md5
  guid %s
endlan
chassis_control "sh control"
user 2 true %q %q operator 10 md5
`
	commands = `mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02
mc_set_guid 0x20 %s
mc_enable 0x20
`
	control = `echo "$*" >requests; read -r answer <answers; [ -z "$answer" ] || echo "$answer"`
)

// IPMI is a running ipmi_sim.
type IPMI struct {
	Address string
	Process *os.Process // SIGSTOP silences it
}

// NewIPMI starts ipmi_sim for a host with a system UUID, on a free port of a local address.
func NewIPMI(t testing.TB, host Host, uuid, ip string) *IPMI {
	testenv.NeedPrograms(t, "ipmi_sim")
	free, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(ip)})
	must(t, err)
	must(t, free.Close())
	dir, address, guid := t.TempDir(), free.LocalAddr().(*net.UDPAddr), strings.ReplaceAll(uuid, "-", "")
	for name, text := range map[string]string{
		"lan.conf": fmt.Sprintf(lanConf, ip, address.Port, guid, User, Password), "commands": fmt.Sprintf(commands, guid), "control": control,
	} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	requests, answers := fifo(t, dir, "requests"), fifo(t, dir, "answers")
	wg.Go(func() {
		for lines := bufio.NewScanner(requests); lines.Scan(); {
			answer, err := "", error(nil)
			switch lines.Text() {
			case "get power":
				answer = map[bool]string{true: "power:1", false: "power:0"}[host.IsOn()]
			case "set power 0":
				err = host.PowerCut()
			case "set power 1":
				err = host.PowerOn()
			}
			if fmt.Fprintln(answers, answer); err != nil {
				t.Errorf("%s: %v", lines.Text(), err)
			}
		}
	})
	cmd := exec.CommandContext(t.Context(), "ipmi_sim", "-n", "-c", "lan.conf", "-f", "commands", "-s", dir)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // It was killed.
	awaitPong(t, address)
	return &IPMI{Address: "ipmi://" + address.String(), Process: cmd.Process}
}

// awaitPong sends RMCP presence pings until one is answered.
func awaitPong(t testing.TB, address *net.UDPAddr) {
	conn, err := net.DialUDP("udp", nil, address)
	must(t, err)
	defer conn.Close()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		must(t, conn.SetDeadline(time.Now().Add(time.Second)))
		if _, err = conn.Write([]byte{6, 0, 0xff, 6, 0, 0, 0x11, 0xbe, 0x80, 0, 0, 0}); err != nil {
			continue
		}
		if _, err = conn.Read(make([]byte, 64)); err == nil {
			return
		}
	}
	t.Fatalf("ipmi_sim does not answer: %v", err)
}

func fifo(t testing.TB, dir, name string) *os.File {
	must(t, syscall.Mkfifo(filepath.Join(dir, name), 0o600))
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
