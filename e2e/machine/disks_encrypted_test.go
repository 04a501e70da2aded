package machine

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// A stock Debian 13 gets an encrypted partition as docs/operations/host-encryption.md describes. It then boots
// unattended, also after power cuts, counts as encrypted, and encrypts a new pool with its recovery key.
func TestMachine_DisksAreEncryptedByHand(t *testing.T) {
	deb, image := hostWithDiskTools(t)
	files, disks, tpm := hostFiles(t, map[string]string{"kilonova.deb": deb, "disks.sh": "testdata/disks.sh"}), t.TempDir(), t.TempDir()
	newDir := t.TempDir
	boot := func(t *testing.T, image string) *host {
		h := newHost(1, newDir())
		h.boot(t, image, files, "52:54:00:00:00:01", newCable(t)[0],
			slices.Concat(withoutAppArmor, withTPM(t, tpm), withDisks(t, disks, "nvme,serial=var", "nvme,serial=pool"))...)
		return h
	}
	h := boot(t, image)
	key := h.value(t, "it has an encrypted partition", `. /mnt/disks.sh
		systemctl is-system-running --wait || true
		device=$(disk var); export PASSWORD=temporary
		printf $PASSWORD | cryptsetup luksFormat --batch-mode --sector-size 512 --pbkdf pbkdf2 --pbkdf-force-iterations 1000 --key-file - $device
		systemd-cryptenroll --tpm2-device=auto --tpm2-pcrs= $device
		key=$(systemd-cryptenroll --recovery-key $device)
		printf $key | cryptsetup open --key-file - $device var
		mkfs.xfs -q /dev/mapper/var; mount /dev/mapper/var /media
		cp -a /var/. /media; cp -a /etc/libvirt /media/etc-libvirt
		(umask 077; echo $key >/media/recovery-key)
		mkdir -p /etc/kilonova; ln -s /var/recovery-key /etc/kilonova/recovery-key
		echo "var UUID=$(cryptsetup luksUUID $device) none tpm2-device=auto" >>/etc/crypttab
		printf '%s\n' '/dev/mapper/var /var xfs defaults' '/var/etc-libvirt /etc/libvirt none bind' >>/etc/fstab
		for unit in kilonova libvirtd; do
			mkdir -p /etc/systemd/system/$unit.service.d
			printf '[Unit]\nRequiresMountsFor=/var /etc/libvirt /tmp\n' >/etc/systemd/system/$unit.service.d/encrypted.conf
		done
		umount /media; echo $key`)
	h.powerOff(t)

	for range 4 { // swtpm withholds a key that obeys its lockout after three.
		t.Run("PowerCut", func(cut *testing.T) { // Its end kills QEMU and swtpm.
			h = boot(cut, filepath.Join(h.dir, "disk.qcow2"))
			h.step(cut, "it has unlocked itself", `await 600 findmnt --source /dev/mapper/var --mountpoint /var; sync`)
		})
		_ = os.Remove(filepath.Join(tpm, "socket")) // The next swtpm is awaited by it.
	}
	h = boot(t, filepath.Join(h.dir, "disk.qcow2"))
	h.step(t, "it has unlocked itself, and a cluster is created", `. /mnt/disks.sh; create_cluster; findmnt --source /dev/mapper/var --mountpoint /var`)
	h.step(t, "the cluster has its recovery key", `same `+key+` "$(await 300 kilonova node recovery-key host1)"`)
	h.step(t, "that key opens a new pool", `. /mnt/disks.sh
		add fast pool
		printf `+key+` | cryptsetup open --test-passphrase --key-file - $(disk pool)
		await 600 sh -c 'kilonova pool show fast | grep "host1 .*GiB"'`)
	h.step(t, "the status has no gap in the encryption", `await 120 sh -c 'kilonova status | grep "every node are encrypted"'`)
}
