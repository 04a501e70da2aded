package hostdisk

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// The keys that systemd-cryptenroll of Debian 12 and of Debian 13 has sealed with swtpm.
const (
	sealedBy252 = "AJ4AIGA/g2qi63xmAm0rOvfSO1lu1JbJ3i9Ecmo2APgSQ0TkABCA4R2NsjHuLphFFn8sn4duKLaottvjDOL7BF5PuGj7/q/Nq/QN8C5UevX05X" +
		"fu8AclEGjzbTUv96LdtNfx7oo3uwfsi2qplvESOtEI36xK0XrecZ8OuIm432FEai/njpWx2q/IhRiguxRmzcXfb0A2T0nzQaBSpSUaMwBOAAgA" +
		"CwAAABIAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAABAAILux5F032Frr6ax9UvpvBYNBCqllI5JhKTOxTYWfaJsP"
	sealedBy257 = "AJ4AIP/JGzzYOVF6xO36qP3VmUwwKDl0JbGc77PnwDlpzLGSABCsEjylOpgqT5IRHPHSIOYTp/N4IYDtrmjI4dGqAx6roeIBVa4N0GOF8XIEhS" +
		"CdTNjuco0kgyxAYBsHEX7c8MdJc8QIo2GhyIxPKb9zXCq5wYVpITSOf2Loer4m143AJAKk03c36QccZ3rZYVbTYe+HCFHhFLdWRLzi8gBOAAgA" +
		"CwAABBIAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAABAAICWgEuHU0renx12vphULZF8jAPRbO6MUJQAq5JQgteL6"
)

// hostWithTokens has LVM on LUKS mounted at a path, and these tokens in the header of /dev/sda3.
func hostWithTokens(t *testing.T, at, tokens, more string) *Host {
	h := &loopHost{t: t, Host: &Host{root: t.TempDir()}}
	h.shell(`cd $0; b=sys/class/block
		mkdir -p proc/self dev etc/kernel/postinst.d usr/share/initramfs-tools/hooks $b/dm-0/dm $b/dm-0/slaves/sda3 $b/dm-1/slaves/dm-0
		touch usr/share/initramfs-tools/init; echo CRYPT-LUKS2-1 >$b/dm-0/dm/uuid; echo data >$b/dm-0/dm/name
		echo 'data UUID=1 none tpm2-device=auto' >etc/crypttab
		printf '%s\n' '/dev/sda2 / ext4' '/dev/dm-1 `+at+` xfs' >proc/self/mounts
		`+more, h.root)
	header := "LUKS\xba\xbe\x00\x02" + strings.Repeat("\x00", 4088) + `{"tokens":{` + tokens + "}}\x00\x00"
	if err := os.WriteFile(h.root+"/dev/sda3", []byte(header), 0o600); err != nil {
		t.Fatal(err)
	}
	return h.Host
}

func tpmToken(blob string, pin bool) string {
	return fmt.Sprintf(`"0":{"type":"systemd-tpm2","keyslots":["1"],"tpm2-blob":%q,"tpm2-pin":%t}`, blob, pin)
}

func TestUnlockProblem_NamesWhatKeepsAHostFromBooting(t *testing.T) {
	const clevis = `"1":{"type":"clevis","keyslots":["2"]}`
	old, current := tpmToken(sealedBy252, false), tpmToken(sealedBy257, false)
	for name, c := range map[string]struct{ at, tokens, more, want string }{
		"the installer":            {"/var", current, "", ""},
		"enrolled under Debian 12": {"/var", old, "", "withholds the key of /dev/sda3"},
		"and with Clevis":          {"/var", old + "," + clevis, "", ""},
		"not enrolled":             {"/var", "", "", "needs a passphrase"},
		"a PIN":                    {"/var", tpmToken(sealedBy257, true), "", "needs a passphrase"},
		"a key file":               {"/var", "", "echo data UUID=1 /etc/key >etc/crypttab", ""},
		"another file system":      {"/home", "", "", ""},
		"a root":                   {"/", current, "", "initramfs cannot unlock"},
		"a root with dracut":       {"/", current, "touch etc/kernel/postinst.d/dracut", ""},
		"a root with only Clevis":  {"/", clevis, "", "initramfs cannot unlock"},
		"a root with its hook":     {"/", clevis, "touch usr/share/initramfs-tools/hooks/clevis", ""},
	} {
		if got := hostWithTokens(t, c.at, c.tokens, c.more).UnlockProblem("/var/lib/kilonova"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func FuzzSealedKey(f *testing.F) {
	f.Add(`"` + sealedBy252 + `"`)
	f.Add(`["AAA="]`)
	f.Fuzz(func(t *testing.T, blob string) {
		if (luksToken{Blob: []byte(blob)}).obeysLockout() && len(blob) < 12 {
			t.Errorf("%q is too short to have attributes", blob)
		}
	})
}
