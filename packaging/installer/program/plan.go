package main

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/crypto/bcrypt"
	"golang.org/x/crypto/ssh"

	"github.com/kilonova/kilonova/internal/usertext"
	"github.com/kilonova/kilonova/node/pki"
)

const minPasswordLength = 8

// plan holds the checked answers. Its texts are safe to write into configuration files.
type plan struct {
	storage      storagePlan
	network      networkPlan
	hostname     string
	console      string // the serial port that gets the kernel's messages
	dns, ntp     []string
	join, token  string // Without a node to join, the host creates a cluster.
	passwordHash string
	sshKeys      []string
}

func newPlan(m machine) *plan {
	return &plan{storage: storagePlan{machine: m}, network: networkPlan{machine: m}, console: cmp.Or(m.console, serialPorts[0])}
}

// question is one key of the answer file, and one prompt of the dialog.
type question struct {
	key      string
	prompt   string // "": only the file can answer it
	standard string // stands for an empty answer
	required bool
	skip     func() bool // reports whether the earlier answers leave nothing to ask; may be nil
	needs    string      // what a skipped question lacks; "": set finds that out
	set      func(answer string) error
}

// questions returns the questions in the order in which they must be answered.
func (p *plan) questions() []question {
	return slices.Concat(p.storage.questions(), []question{
		{key: "hostname", prompt: "Host name", required: true, set: p.setHostname},
	}, p.network.questions(), []question{
		{key: "dns", prompt: "DNS servers (optional)", set: p.setDNS},
		{key: "ntp", prompt: "Time servers (optional; otherwise Debian's pool)", set: p.setNTP},
		{key: "cluster", prompt: `Type "new" for a new cluster, or the address of a node to join`, required: true, set: p.setCluster},
		{key: "token", prompt: "Join token (leave it empty to paste it later over SSH)", skip: func() bool { return p.join == "" }, set: p.setToken},
		{key: "root-password", prompt: "Password for root", set: p.setPassword},
		{key: "root-password-hash", set: p.setPasswordHash},
		{key: "ssh-keys", set: p.setSSHKeys},
		{key: "console", set: p.setConsole},
	})
}

func (q question) skipped() bool { return q.skip != nil && q.skip() }

func (q question) secret() bool { return q.key == "root-password" }

// answer checks and records an answer. A password is taken exactly as typed.
func (q question) answer(text string) error {
	if !q.secret() {
		text = usertext.Trim(text)
	}
	switch {
	case q.skipped() && text == "":
	case q.skipped() && q.needs != "":
		return fmt.Errorf("it needs %s", q.needs)
	case text != "":
		return q.set(text)
	case q.standard != "":
		return q.set(q.standard)
	case q.required:
		return errors.New("an answer is required")
	}
	return nil
}

var domainName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$`)

func (p *plan) setHostname(text string) error {
	name := strings.ToLower(text)
	if len(name) > 63 || !domainName.MatchString(name) || strings.HasPrefix(name, "localhost") {
		return fmt.Errorf("%q is not a host name: use up to 63 letters, digits, hyphens and dots, and not localhost", text)
	}
	p.hostname = name
	return nil
}

func (p *plan) setConsole(text string) error {
	i := slices.IndexFunc(serialPorts, func(port string) bool { return strings.EqualFold(port, strings.TrimPrefix(text, "/dev/")) })
	if i < 0 {
		return fmt.Errorf("%q is neither ttyS0 nor ttyS1", text)
	}
	p.console = serialPorts[i]
	return nil
}

func fields(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// list splits an answer at commas and white space, and checks each item.
func list(text string, check func(string) (string, error)) (items []string, err error) {
	items = fields(text)
	for i := range items {
		if items[i], err = check(items[i]); err != nil {
			return nil, err
		}
	}
	return items, nil
}

func address(text string) (string, error) {
	a, err := usertext.Addr(text)
	return a.String(), err
}

func addressOrName(text string) (string, error) {
	if name := strings.ToLower(text); domainName.MatchString(name) && strings.ContainsFunc(name, unicode.IsLetter) {
		return name, nil
	}
	return address(text)
}

func (p *plan) setDNS(text string) (err error) {
	p.dns, err = list(text, address)
	return err
}

func (p *plan) setNTP(text string) error {
	servers, err := list(text, addressOrName)
	for _, server := range servers {
		if _, notAddress := address(server); notAddress != nil && len(p.dns) == 0 {
			return fmt.Errorf("%s cannot be found without a DNS server: give one, or the time server's IP address", server)
		}
	}
	p.ntp = servers
	return err
}

func (p *plan) setCluster(text string) error {
	if strings.EqualFold(text, "new") {
		return nil
	}
	node, err := usertext.Addr(text)
	if err != nil || node == p.network.host.address.Addr() {
		return fmt.Errorf(`%q is neither "new" nor the IP address of another node`, text)
	}
	p.join = node.String()
	return nil
}

func (p *plan) setToken(text string) error {
	if p.join == "" {
		return errors.New("a new cluster needs no token")
	}
	token, err := pki.ParseJoinToken(text)
	if err == nil {
		p.token = token.String()
	}
	return err
}

func (p *plan) setPassword(text string) error {
	if len(text) < minPasswordLength || len(text) > 72 || strings.ContainsFunc(text, unicode.IsControl) {
		return fmt.Errorf("the password must be one line of %d to 72 bytes", minPasswordLength)
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(text), bcrypt.DefaultCost)
	p.passwordHash = string(hash)
	return err
}

var cryptHash = regexp.MustCompile(`^\$(y|2[aby]|5|6)\$[./A-Za-z0-9$=]{40,}$`)

func (p *plan) setPasswordHash(text string) error {
	switch {
	case p.passwordHash != "":
		return errors.New("root-password is given, too")
	case !cryptHash.MatchString(text):
		return errors.New(`it is not a hash such as "openssl passwd -6" prints`)
	}
	p.passwordHash = text
	return nil
}

var publicKey = regexp.MustCompile(`(ssh|ecdsa|sk)-\S+\s+AAAA`)

func (p *plan) setSSHKeys(text string) error {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if _, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line)); err != nil {
			return fmt.Errorf("key %d is not a public key in OpenSSH's format", len(p.sshKeys)+1)
		}
		if len(publicKey.FindAllString(line, 2)) > 1 { // The second would be the first one's comment.
			return fmt.Errorf("key %d and the next are on one line: put a dash before each", len(p.sshKeys)+1)
		}
		p.sshKeys = append(p.sshKeys, line)
	}
	return nil
}

func (p *plan) summary() string {
	cluster := "create a new one"
	if p.join != "" {
		cluster = "join through " + p.join
	}
	return fmt.Sprintf("\n%sHost:     %s\n%sCluster:  %s\n\n", p.storage.summary(), p.hostname, p.network.summary(), cluster)
}
