#!/bin/sh
# User data for the small guest. It uses each device that the test has passed through.
for device in /sys/bus/pci/devices/*; do
	case $(cat "$device/vendor"):$(cat "$device/device") in
	0x1234:0x11e8) # QEMU's edu computes the factorial of the number at offset 8.
		echo 1 >"$device/enable"
		read -r start _ <"$device/resource"
		devmem $((start + 8)) 32 5
		sleep 1
		echo "DEVICE edu computed $(($(devmem $((start + 8)) 32)))"
		;;
	0x1b36:0x0005) # The third region of pci-testdev has no content, so only its size can be checked.
		set -- $(sed -n 3p "$device/resource")
		[ $(($1)) = 0 ] || echo "DEVICE large has $((($2 - $1 + 1) >> 20)) MiB"
		;;
	0x8086:0x10ca) echo "DEVICE virtual function" ;;
	esac
done
echo "DEVICE nvme read $(head -n 1 /dev/nvme0n1)"
echo 'from the guest' | dd of=/dev/nvme0n1 conv=fsync
