package cli

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const alicePassword = "correct-horse"

// addAlice creates a member of the project shop, and returns the flags with which she logs in. The
// administrator's commands need c.admin() afterwards, as on a machine that is no node.
func (c *cli) addAlice() (flags string) {
	password := writeTemp(c.t, "password", alicePassword+"\n")
	c.must("project create shop")
	c.must("user create alice --password-file %s", password)
	c.must("role add member --user alice --project shop")
	c.t.Setenv("KILONOVA_DATA_DIR", "")
	c.t.Setenv("XDG_CONFIG_HOME", c.t.TempDir())
	c.t.Chdir(c.t.TempDir())
	before := defaultDataDir
	defaultDataDir = c.t.TempDir()
	c.t.Cleanup(func() { defaultDataDir = before })
	return fmt.Sprintf("%s --user alice --password-file %s --ca-file %s", c.url, password, filepath.Join(c.dir, "ca.pem"))
}

func (c *cli) admin() string { return "--data-dir " + c.dir }

// passcode follows RFC 6238.
func passcode(key []byte, at time.Time) string {
	mac := hmac.New(sha1.New, key)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(at.Unix()/30)))
	sum := mac.Sum(nil)
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[sum[len(sum)-1]&15:])&(1<<31-1)%1_000_000)
}

func TestIdentityURL_TakesWhatPeopleHave(t *testing.T) {
	for text, want := range map[string]string{
		"192.0.2.11": "https://192.0.2.11:8774", "2001:db8::1": "https://[2001:db8::1]:8774", "Cloud.example:443": "https://cloud.example:443",
		" https://cloud.example/ui/servers#x": "https://cloud.example", "http://n1:8774/identity/v3/": "http://n1:8774",
	} {
		if got, err := identityURL(text); err != nil || got != want+"/identity/v3" {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
	for _, text := range []string{"ftp://n1", "alice:secret@n1", "n1:0"} {
		if got, err := identityURL(text); err == nil {
			t.Errorf("%q: got %q", text, got)
		}
	}
}

// Alice logs in from her own machine, turns on a second factor, logs in again and logs out.
func TestCLI_Login(t *testing.T) {
	c := startNode(t)
	c.addAlice()
	c.fails("unknown CA: give --ca-file", "login %s --user alice", c.url)
	if screen, err := c.atTerminal("n\n", "login %s", c.url); err == nil || strings.Contains(screen, "Password") {
		t.Errorf("a CA that is not trusted: %v: %s", err, screen)
	}
	screen, err := c.atTerminal("y\nalice\n"+alicePassword+"\n", "login %s", strings.TrimSuffix(c.url[len("https://"):], ":8774/identity/v3"))
	c.contains(fmt.Sprint(screen, err), "SHA-256 fingerprint", "Logged in as alice, in project shop", "<nil>")
	c.must("network create private")
	c.contains(c.must("network list -c project_name"), "shop")
	path, _ := loginPath()
	saved, _ := os.ReadFile(path)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 || strings.Contains(string(saved), alicePassword) {
		t.Errorf("the saved login: %v, %v", info, err)
	}
	c.fails("the password or the project is wrong", "login --password-file %s", writeTemp(t, "wrong", "wrong\n"))

	first, _ := readLogin()
	root := newRootCommand()
	root.SetContext(t.Context())
	alice, err := (&cloudFlags{}).connect(root)
	if err != nil {
		t.Fatal(err)
	}
	defer alice.Close()
	key := []byte("01234567890123456789")
	totp := attributes{"totp": attributes{"password": alicePassword, "secret": base32.StdEncoding.EncodeToString(key), "passcode": passcode(key, time.Now())}}
	id := c.one("user show alice %s", c.admin())["id"]
	if err := alice.Identity().Call(t.Context(), http.MethodPost, fmt.Sprintf("users/%s/enable_totp", id), totp, "", nil); err != nil {
		t.Fatal(err)
	}
	c.fails("give --passcode", "login --password-file %s", writeTemp(t, "password", alicePassword))
	screen, err = c.atTerminal(alicePassword+"\n"+passcode(key, time.Now())+"\n", "login")
	c.contains(fmt.Sprint(screen, err), "Password of alice: \nPasscode: Logged in as alice", "<nil>")
	c.must("network show private")

	second, _ := readLogin()
	c.contains(c.notes("logout")+c.notes("logout"), "Logged out.\nYou are not logged in.")
	first.Expires = time.Now()
	for want, s := range map[string]savedLogin{"has expired: run `kilonova login`": first, "`kilonova login` as alice": second} {
		if err := s.write(); err != nil {
			t.Fatal(err)
		}
		c.fails(want, "network list")
	}
}

// A console outlives the token of its login, so a logout revokes a token that has expired, too.
func TestCLI_LogoutRevokesAnExpiredLogin(t *testing.T) {
	c := startNode(t)
	c.must("login %s", c.addAlice())
	valid, _ := readLogin()
	expired := valid
	expired.Expires = time.Now()
	if err := expired.write(); err != nil {
		t.Fatal(err)
	}
	c.contains(c.notes("logout"), "Logged out.")
	if err := valid.write(); err != nil {
		t.Fatal(err)
	}
	c.fails("`kilonova login` as alice", "network list")
}

// A service account's home is /dev/null. Its scripts go on to their other credentials.
func TestReadLogin_FindsNoneInAHomeThatIsNoDirectory(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", "")
	t.Setenv("HOME", os.DevNull)
	if s, err := readLogin(); err != nil || s.Token != "" {
		t.Errorf("got %+v, %v", s, err)
	}
	c := &cli{t: t}
	c.contains(c.notes("logout"), "You are not logged in.")
}

// Alice is no administrator, and no node has a shared directory.
func TestCLI_WarnsAMemberOfAVolumeThatNoNodeCanHold(t *testing.T) {
	c := startNode(t)
	c.must("login %s", c.addAlice())
	c.contains(c.notes("volume create usable --size 1")+c.notes("volume create nowhere --size 1 --type shared"),
		"Created volume usable.\nWarning: no node has storage for the type shared")
}

func TestCLI_VersionNeedsNoCluster(t *testing.T) {
	c := &cli{t: t}
	c.contains(c.must("version")+c.must("version -o yaml"), "kilonova devel (go", "version: devel\n")
}
