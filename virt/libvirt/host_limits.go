package libvirt

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Each QEMU with native AIO takes slots from one pool of the kernel, and QEMU 7.2 exits if none are left.
const (
	aioLimitFile = "/proc/sys/fs/aio-max-nr"
	aioPerGuest  = 1024
	aioSlots     = 4 << 20 // The limit itself takes no memory.
)

func readLimit(file string) (int, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// raiseAIOLimit lets the host start more guests than the 64 of the kernel's default. It never lowers the limit.
func raiseAIOLimit(file string) error {
	limit, err := readLimit(file)
	if err != nil || limit >= aioSlots {
		return nil // A kernel without AIO has no limit.
	}
	if err := os.WriteFile(file, []byte(strconv.Itoa(aioSlots)), 0); err != nil {
		return aioLimitError(limit)
	}
	return nil
}

// checkAIOLimit returns what raiseAIOLimit would, and changes nothing.
func checkAIOLimit(file string) error {
	if limit, err := readLimit(file); err == nil && limit < aioSlots && unix.Access(file, unix.W_OK) != nil {
		return aioLimitError(limit)
	}
	return nil
}

func aioLimitError(limit int) error {
	return fmt.Errorf("fs.aio-max-nr is enough for %d guests, and cannot be raised here: set it to %d with sysctl", limit/aioPerGuest, aioSlots)
}
