// Package ldapserver runs Debian's slapd and Samba's domain controller for a test, each on a loopback
// address of its own and with its files in the test's directory. "scripts/deps ldap" installs them.
//
// Both have the same people: alice is in the group web, which is in developers, which is in staff.
// bob is in staff, and carol in no group. All have the password Password.
package ldapserver

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
	"github.com/kilonova/kilonova/internal/testenv"
)

// The base DN of both directories, and the password of all their accounts.
const (
	Base     = "dc=corp,dc=example"
	Password = "Plum tractor (violin) 7*"
)

// Server is a running directory.
type Server struct {
	Address string // it serves ldaps:// and StartTLS on the standard ports
	CAFile  string
	BindDN  string // of a service account
	// Disable and Enable are the changes, in LDIF, that switch an account off and on.
	Disable, Enable string

	AddUser func(name string)
	// LetRead restarts OpenLDAP so that only the service account can read, and only these attributes.
	LetRead func(attributes ...string)

	t             *testing.T
	dir, admin    string
	users, groups string // the DNs of their containers
	userRDN       string // the attribute that names a user's entry
	argv          []string
	process       *exec.Cmd
}

func newServer(t *testing.T) *Server {
	testenv.NeedRoot(t)
	dir, err := os.MkdirTemp("", "ldap") // t.TempDir is too long for the paths of Samba's sockets.
	s := &Server{t: t, dir: dir, Address: testenv.Loopback(t).Prefix() + ".1", CAFile: filepath.Join(dir, "cert.pem")}
	s.must(err)
	t.Cleanup(func() {
		s.Stop()
		s.must(os.RemoveAll(dir))
	})
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.must(err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: s.Address}, IPAddresses: []net.IP{net.ParseIP(s.Address)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	s.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	s.must(err)
	s.write("cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})))
	s.write("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	return s
}

func (s *Server) must(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *Server) write(name, text string) string {
	path := filepath.Join(s.dir, name)
	s.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// URL returns the server's ldaps:// URL.
func (s *Server) URL() string { return "ldaps://" + s.Address }

// User returns the DN of a user.
func (s *Server) User(name string) string { return s.userRDN + "=" + name + "," + s.users }

// Group returns the DN of a group.
func (s *Server) Group(name string) string { return "cn=" + name + "," + s.groups }

// Start starts the server, and waits until it serves TLS.
func (s *Server) Start() {
	log, err := os.Create(filepath.Join(s.dir, "log"))
	s.must(err)
	defer log.Close()
	s.process = exec.Command(s.argv[0], s.argv[1:]...)
	s.process.Stdout, s.process.Stderr = log, log
	s.process.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	s.must(s.process.Start())
	if err := localcluster.Poll(s.t.Context(), func() error { return s.client("ldapsearch", "-b", "", "-s", "base").Run() }); err != nil {
		text, _ := os.ReadFile(log.Name())
		s.t.Fatalf("%s does not answer: %v\n%s", s.argv[0], err, text)
	}
}

// Stop kills the server, if it runs.
func (s *Server) Stop() {
	if s.process != nil {
		_ = syscall.Kill(-s.process.Process.Pid, syscall.SIGKILL)
		_ = s.process.Wait()
		s.process = nil
	}
}

func (s *Server) client(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, append([]string{"-x", "-H", s.URL(), "-D", s.admin, "-w", Password}, args...)...)
	cmd.Env = append(os.Environ(), "LDAPTLS_CACERT="+s.CAFile)
	return cmd
}

// Apply applies LDIF. A record without a changetype adds an entry.
func (s *Server) Apply(ldif string) {
	cmd := s.client("ldapmodify", "-a")
	cmd.Stdin = strings.NewReader(ldif)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Helper()
		s.t.Fatalf("ldapmodify: %v\n%s", err, out)
	}
}

// Modify changes the attributes of an entry.
func (s *Server) Modify(dn, change string) {
	s.Apply("dn: " + dn + "\nchangetype: modify\n" + change + "\n")
}
