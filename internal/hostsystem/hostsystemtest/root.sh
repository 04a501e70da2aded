#!/bin/bash
# Makes a small Debian root with a repository of its own, for the real apt and dpkg to work on:
#
#	root.sh ROOT create                       installs kilonova, linux-image and ssl, each in version 1.0
#	root.sh ROOT publish NAME VERSION         adds a package to the repository
#	root.sh ROOT build NAME VERSION [FIELD]   prints the path of a new package; FIELD replaces a control field
#	root.sh ROOT boot                         pretends that the system has booted
set -euo pipefail
umask 022
root=$1
export PATH=$PATH:/usr/sbin:/sbin

build() {
	local tree=$root/build/$1-$2 field=${3:-Section: admin}
	mkdir -p "$tree"/{DEBIAN,etc,boot}
	printf '%s\n' "Package: $1" "Version: $2" "Architecture: $(dpkg --print-architecture)" "Maintainer: Test <test@example.org>" "Description: test" |
		{ grep -v "^${field%%:*}:" && echo "$field"; } >"$tree/DEBIAN/control"
	echo "default of $2" >"$tree/etc/$1.conf"
	echo "/etc/$1.conf" >"$tree/DEBIAN/conffiles"
	[ "$1" != linux-image ] || touch "$tree/boot/vmlinuz-$2"
	dpkg-deb -Zgzip --root-owner-group --build "$tree" "$tree.deb" >/dev/null
	echo "$tree.deb"
}

publish() {
	cp "$(build "$@")" "$root/repository/"
	cd "$root/repository"
	for deb in *.deb; do
		dpkg-deb --field "$deb"
		printf 'Filename: %s\nSize: %s\nSHA256: %s\n\n' "$deb" "$(stat -c %s "$deb")" "$(sha256sum <"$deb" | cut -c-64)"
	done >Packages
	printf 'Suite: stable-security\nDate: %s\nSHA256:\n %s %s Packages\n' "$(date -uR)" "$(sha256sum <Packages | cut -c-64)" "$(stat -c %s Packages)" >Release
	touch --date="@$((1000000000 + $(stat -c %s Packages)))" Release # apt skips a file whose time it knows.
}

boot() {
	cat /proc/sys/kernel/random/uuid >"$root/proc/sys/kernel/random/boot_id"
	basename "$(printf '%s\n' "$root"/boot/vmlinuz-* | tail -n 1)" | cut -d- -f2 >"$root/proc/sys/kernel/osrelease"
	sleep 1 # The time of a boot has no fraction.
	echo "btime $(date +%s)" >"$root/proc/stat"
	printf "$(date -u +%FT%T) host %s\n" "kernel: Linux version $(cat "$root/proc/sys/kernel/osrelease")" "kilonova[9]: node is ready" \
		"cron[7]: a secret" >>"$root/var/log/syslog"
}

create() {
	mkdir -p "$root"/{repository,etc/apt/{apt.conf.d,preferences.d},proc/sys/kernel/random,var/{log/apt,cache/apt/archives/partial,lib/{dpkg,apt/lists/partial}}}
	echo 'PRETTY_NAME="Debian GNU/Linux 13 (trixie)"' >"$root/etc/os-release"
	echo "deb [trusted=yes] copy:$root/repository ./" >"$root/etc/apt/sources.list"
	cat >"$root/etc/apt/apt.conf" <<END
Dir "$root/";
Dir::State::status "$root/var/lib/dpkg/status";
APT::Sandbox::User "root";
DPkg::Options { "--root=$root"; "--force-not-root"; "--log=$root/var/log/dpkg.log"; };
END
	for name in kilonova linux-image ssl; do
		dpkg --root="$root" --force-not-root --log="$root/var/log/dpkg.log" --install "$(build $name 1.0)" >/dev/null
	done
	publish ssl 1.0
	boot
}

"${@:2}"
