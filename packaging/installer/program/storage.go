package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/usertext"
)

// storagePlan holds the answers about disks. All disks that it names are erased.
type storagePlan struct {
	machine machine
	system  []chosenDisk // one, or two for a mirror
	pools   []pool
	encrypt bool
}

// chosenDisk is a disk and the name by which the answer has chosen it.
type chosenDisk struct {
	disk
	name string
}

// pool is a storage pool that the host adds once it is part of its cluster.
type pool struct {
	name  string
	disks []chosenDisk
}

func (s *storagePlan) questions() []question {
	noSpareDisk := func(leastGiB int64) func() bool {
		return func() bool {
			return !slices.ContainsFunc(s.machine.disks, func(d disk) bool { return d.unusable(leastGiB) == "" && !chosen(s.system, d) })
		}
	}
	return []question{
		{key: "disk", prompt: "Disk to erase and install on", required: true, set: s.addSystemDisk},
		{key: "mirror-disk", prompt: "Second disk to erase, as its mirror (optional)", skip: noSpareDisk(minDiskGiB), set: s.addSystemDisk},
		{key: "pools", prompt: "Disks to erase for pools, such as fast=nvme0n1, safe=sdc+sdd (optional)", skip: noSpareDisk(minPoolGiB), set: s.setPools},
		{key: "encrypt", prompt: "Encrypt guests' data with the TPM (yes or no)", standard: "yes", skip: func() bool { return !s.machine.hasTPM }, set: s.setEncrypt},
	}
}

func (s *storagePlan) setEncrypt(text string) (err error) {
	if s.encrypt, err = usertext.Bool(text); s.encrypt && !s.machine.hasTPM {
		return errors.New("this host has no TPM 2.0, or its firmware has turned that off")
	}
	return err
}

func chosen(disks []chosenDisk, d disk) bool {
	return slices.ContainsFunc(disks, func(c chosenDisk) bool { return c.Path == d.Path })
}

// disks returns all disks that will be erased, those of the system first.
func (s *storagePlan) disks() []chosenDisk {
	all := slices.Clone(s.system)
	for _, p := range s.pools {
		all = append(all, p.disks...)
	}
	return all
}

func paths(disks []chosenDisk) (all []string) {
	for _, d := range disks {
		all = append(all, d.Path)
	}
	return all
}

func (s *storagePlan) choose(name string, leastGiB int64, taken []chosenDisk) (chosenDisk, error) {
	d, err := s.machine.findDisk(name, leastGiB)
	if err == nil && chosen(taken, d) {
		err = fmt.Errorf("%s is named twice", d.Path)
	}
	return chosenDisk{d, name}, err
}

func (s *storagePlan) addSystemDisk(text string) error {
	d, err := s.choose(text, minDiskGiB, s.system)
	if err == nil {
		s.system = append(s.system, d)
	}
	return err
}

var poolName = regexp.MustCompile(`^[a-z][a-z0-9-]{0,31}$`)

// setPools reads items such as "safe=sdc+sdd". Spaces do not separate them, because serial numbers may have some.
func (s *storagePlan) setPools(text string) error {
	var pools []pool
	taken := slices.Clone(s.system)
	for item := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == '\n' }) {
		name, disks, _ := strings.Cut(item, "=")
		p, names := pool{name: usertext.Trim(name)}, strings.Split(disks, "+")
		switch {
		case disks == "" || strings.Contains(disks, "=") || len(names) > 2:
			return errors.New("write each pool as NAME=DISK, or NAME=DISK+DISK for a mirror, with commas between them")
		case !poolName.MatchString(p.name) || slices.Contains([]string{"local", "shared"}, p.name) || strings.HasSuffix(p.name, "-encrypted"):
			return fmt.Errorf("%q cannot name a pool: use up to 32 small letters, digits and hyphens, and no built-in name", p.name)
		case slices.ContainsFunc(pools, func(other pool) bool { return other.name == p.name }):
			return fmt.Errorf("the pool %s is named twice", p.name)
		}
		for _, name := range names {
			d, err := s.choose(usertext.Trim(name), minPoolGiB, taken)
			if err != nil {
				return err
			}
			if d.IDLink == "" || strings.ContainsAny(d.IDLink, " \n") {
				return fmt.Errorf(`%s has no link in /dev/disk/by-id: add it later with "kilonova pool add"`, d.Path)
			}
			if slices.ContainsFunc(s.machine.disks, func(other disk) bool { return other.Path != d.Path && other.IDLink == d.IDLink }) {
				return fmt.Errorf(`%s shares its link in /dev/disk/by-id with another disk: add it later with "kilonova pool add"`, d.Path)
			}
			p.disks, taken = append(p.disks, d), append(taken, d)
		}
		pools = append(pools, p)
	}
	s.pools = pools
	return nil
}

// checkUnattended refuses to erase what nobody may have meant to.
func (s *storagePlan) checkUnattended(erase bool) error {
	for i, c := range s.disks() {
		stable := c.name == c.Serial || strings.HasPrefix(c.name, "/dev/disk/by-id/") || strings.HasPrefix(c.name, "/dev/disk/by-path/")
		others := i > 0 || slices.ContainsFunc(s.machine.disks, func(d disk) bool { return d.Path != c.Path && d.unusable(minDiskGiB) == "" })
		switch {
		case c.hasKilonova(): // The media may have been left in the host.
			return fmt.Errorf("%s already has Kilonova, and is erased only if you confirm that at the console", c.Path)
		case c.hasData() && !erase:
			return fmt.Errorf(`%s has data, and is erased only with "erase: yes"`, c.Path)
		case others && !stable:
			return fmt.Errorf("%q may be another disk at each boot: name the disk by its serial number or by a link in /dev/disk/by-id", c.name)
		}
	}
	return nil
}

func (s *storagePlan) summary() (text string) {
	for i, d := range s.system {
		text += fmt.Sprintf("%-10s%s\n", []string{"Disk:", "Mirror:"}[i], d.disk)
	}
	for _, p := range s.pools {
		for _, d := range p.disks {
			text += fmt.Sprintf("Pool:     %s on %s\n", p.name, d.disk)
		}
	}
	if s.encrypt {
		text += "Data:     encrypted, and unlocked by the TPM; old data on these disks is not overwritten\n"
	}
	return text
}
