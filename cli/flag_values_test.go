package cli

import (
	"encoding/base64"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/text/encoding/unicode"
)

// eachFlag visits the flags of all commands. Each call has a tree of its own, because flags remember their values.
func eachFlag(do func(name string, cmd *cobra.Command, f *pflag.Flag)) {
	eachLeaf(grammarTree(), func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { do(pathOf(cmd)+" --"+f.Name, cmd, f) })
	})
}

// A second object is taken too, or refused. A second value replaces the first.
func TestGrammar_RepeatedFlagsDropNoObject(t *testing.T) {
	kinds := strings.Fields("flavor group host image network node pool port project role server snapshot subnet tag target user volume")
	seen := map[*pflag.Flag]bool{} // A group of commands may share a flag.
	eachFlag(func(name string, cmd *cobra.Command, f *pflag.Flag) {
		if kind := f.Value.Type(); seen[f] || !strings.HasPrefix(kind, "string") && !strings.Contains(kind, "int") || f.Name == "range" {
			return
		}
		seen[f] = true
		first, second := f.Value.Set("1"), f.Value.Set("2")
		many, isList := f.Value.(pflag.SliceValue)
		switch isObject := strings.Contains(f.Usage, "by name or ID") || slices.Contains(kinds, f.Name) || namesObject(cmd, f); {
		case strings.HasPrefix(f.Value.Type(), "stringTo"):
		case first != nil:
			t.Errorf("%s refuses its first value: %v", name, first)
		case isList:
			if got := many.GetSlice(); second != nil || !slices.Equal(got, []string{"1", "2"}) {
				t.Errorf("%s has %q of two values: %v", name, got, second)
			}
		case isObject && (second == nil || f.Value.Set("1") != nil):
			t.Errorf("%s names an object, so it must refuse another and take the same again: add it to objectFlags", name)
		case !isObject && (second != nil || f.Value.String() != "2"):
			t.Errorf("%s sets a value, but is %s after a second one: %v", name, f.Value, second)
		}
	})
}

func TestGrammar_LengthsOfTimeHaveOneReader(t *testing.T) {
	isLength := regexp.MustCompile("how long|this long|this often|`duration`|^(maximum |minimum )?time (that|to|after|without)|lease-stop")
	eachFlag(func(name string, _ *cobra.Command, f *pflag.Flag) {
		kind := f.Value.Type()
		if !slices.Contains([]string{"duration", "period", "days"}, kind) && !strings.HasSuffix(f.Name, "days") && (kind != "string" || !isLength.MatchString(f.Usage)) {
			return
		}
		var got []string
		for _, text := range []string{"168h0m0s", "7d", "1 Week", "10080min", "6d24h"} {
			if err := f.Value.Set(text); err != nil {
				t.Errorf("%s %s: %v", name, text, err)
			}
			got = append(got, f.Value.String())
		}
		if printed := got[0]; len(slices.Compact(got)) != 1 || f.Value.Set(printed) != nil || f.Value.String() != printed {
			t.Errorf("%s reads a week as %q: add it to durationFlags", name, got)
		}
	})
}

func TestGrammar_NoNumberDropsAPlusSign(t *testing.T) {
	eachFlag(func(name string, _ *cobra.Command, f *pflag.Flag) {
		if kind := f.Value.Type(); !strings.HasPrefix(kind, "string") && kind != "float64" {
			for _, text := range []string{"+10", "+10G", "+24h"} {
				if f.Value.Set(text) == nil {
					t.Errorf("%s reads %s as %s", name, text, f.Value)
				}
			}
		}
	})
}

func TestGrammar_ChoicesAreReadInAnyCase(t *testing.T) {
	listsChoices := regexp.MustCompile(`(?:^|: )([a-z][a-z0-9-]*)(?: \([^)]*\))?(?:, [a-z0-9_-]+(?: \([^)]*\))?)*,? or [a-z0-9_-]+(?:$|[,;:]| \(| for )`)
	eachFlag(func(name string, _ *cobra.Command, f *pflag.Flag) {
		if m := listsChoices.FindStringSubmatch(f.Usage); m != nil && f.Value.Type() == "string" {
			if err := f.Value.Set(strings.ToUpper(m[1])); err != nil || f.Value.String() != m[1] {
				t.Errorf("%s reads %s as %s (%v): add it to keywordFlags", name, strings.ToUpper(m[1]), f.Value, err)
			}
		}
	})
}

// A user in New York copies a time from a list, with and without its Z.
func TestReadBefore_SaysHowItReadTheTime(t *testing.T) {
	now := time.Date(2027, 1, 4, 10, 40, 0, 0, time.FixedZone("EST", -5*3600))
	for text, want := range map[string]string{
		"2027-01-04 15:30:32":  "before 2027-01-04T20:30:32Z, which is 2027-01-04 15:30:32 EST on this machine.\nWarning: that is 4h50m32s in the future",
		"2027-01-04T15:30:32Z": "before 2027-01-04T15:30:32Z, which is 2027-01-04 10:30:32 EST on this machine.\n",
	} {
		var notes strings.Builder
		if _, err := readBefore(&notes, text, now); err != nil || !strings.Contains(notes.String(), want) ||
			strings.Contains(notes.String(), "Warning") != strings.Contains(want, "Warning") {
			t.Errorf("%s prints %q: %v", text, &notes, err)
		}
	}
}

func TestFiles_AreReadAsWindowsSavesThem(t *testing.T) {
	const config, key = "#cloud-config\r\nhostname: büro\r\n", "AAAAC3NzaC1lZDI1NTE5AAAAIIfVxGtFBtfKxlIcaHAbCDm2HNEkJI6OQHTHSxFLsm7A"
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(config)
	for file, want := range map[string]string{"\ufeff" + config: config, wide: config, "\x1f\x8b\xff\xfe": "\x1f\x8b\xff\xfe", "#!/bin/sh\r\n": "#!/bin/sh\r\n"} {
		var notes strings.Builder
		got, err := readUserData(writeTemp(t, "user-data", file), &notes)
		if err != nil || string(got) != base64.StdEncoding.EncodeToString([]byte(want)) || (notes.Len() > 0) != strings.HasPrefix(file, "#!") {
			t.Errorf("%q is read as %s, with the notes %q: %v", file, got, &notes, err)
		}
	}
	putty := ssh2Begin + "\r\nComment: \"my \\\r\nkey\"\r\n" + key[:64] + "\r\n" + key[64:] + "\r\n---- END SSH2 PUBLIC KEY ----\r\n"
	for file, want := range map[string]string{
		putty: "ssh-ed25519 " + key + "\n", "\ufeffssh-ed25519 " + key: "ssh-ed25519 " + key,
		ssh2Begin + "\n////": "is damaged", "PuTTY-User-Key-File-3: ssh-ed25519": "a private key",
	} {
		if got, err := readPublicKey(writeTemp(t, "key", file)); got != want && !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q is read as %q: %v", file, got, err)
		}
	}
}

// Each command either does what was typed, or says what it did instead.
func TestCLI_DoesWhatWasTyped(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close()
	c.fails("its first mail had an error", "cluster protect --dir %s --mail a@example.org;b@example.org; --mail-server %s", t.TempDir(), closed.Addr())
	if out := c.must("mail list"); !strings.Contains(out, "a@example.org, b@example.org") {
		t.Errorf("the recipients are:\n%s", out)
	}
	if out := c.must("cluster protect --schedule 23:17"); !strings.Contains(out, "schedule set nightly --schedule '23:17'") {
		t.Errorf("another time prints:\n%s", out)
	}
	if _, _, err := c.run("backup", "schedule", "set", "nightly", "--schedule", "mon..fri 22:00", "--exclude", ""); err != nil ||
		c.one("backup schedule show nightly")["schedule"] != "mon-fri 22:00" {
		t.Errorf("a range of days: %v", err)
	}
	if s := c.one("cluster settings --recycle-bin 7d"); s["recycle_bin"] != "168h0m0s" {
		t.Errorf("the settings are %v", s)
	}
	c.must("cluster settings --recycle-bin 0")
	c.fails("takes only one", "backup schedule create s --server web --server db")
	c.fails("without a plus sign", "server resize web --ram +1024")
	c.fails("--disk-format is required", "image create notes --file %s", writeTemp(t, "notes.txt", strings.Repeat("text", 1024)))

	create := "server create app --image debian --flavor small --network lan --wait"
	old := c.one("%s", create)["id"]
	saved := c.one("backup create --server app")["id"]
	c.must("server delete app --wait")
	c.must("%s", create)
	c.fails(fmt.Sprint(saved), "backup restore --server app")
	c.must("backup restore --server %s --name app-2", old)
}
