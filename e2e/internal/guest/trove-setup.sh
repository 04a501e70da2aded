#!/bin/sh
# Turns the Debian 12 in the directory $1 into a guest of Trove. $2 is a Debian mirror. The packages
# cloud-init, sudo, docker.io, trove-guestagent and python3-psycopg2 must be installed there.
set -eu

# The agent runs the database in Docker. This container image spares it a registry.
container=$1/tmp/container
mmdebstrap --quiet --variant=extract --include=postgresql-15,postgresql-client-15,dash,coreutils,libc-bin \
	bookworm "$container" "$2"
(cd "$container" && rm -rf usr/share/doc usr/share/man usr/share/locale usr/share/i18n usr/share/perl* var/cache var/lib/apt \
	usr/lib/*/perl* usr/lib/*/libperl* usr/lib/*/libLLVM* usr/lib/*/libz3* usr/lib/llvm* usr/lib/postgresql/15/lib/bitcode usr/lib/postgresql/15/lib/llvmjit*)
echo 'postgres:x:1001:1001::/var/lib/postgresql:/bin/sh' >"$container/etc/passwd"
cat >"$container/entrypoint" <<'EOF'
#!/bin/sh
set -e
[ -s "$PGDATA/PG_VERSION" ] || initdb --username postgres --locale C.UTF-8
# Docker stops a container with SIGTERM, on which PostgreSQL would wait for its clients.
"$@" &
trap 'kill -INT $!' TERM
wait $! || wait $!
EOF
chmod +x "$container/entrypoint"
tar -C "$container" -cf "$1/var/lib/postgres-15.tar" .
rm -rf "$container"

cat >"$1/usr/local/sbin/import-postgres" <<'EOF'
#!/bin/sh
docker image inspect postgres:15 >/dev/null 2>&1 ||
	docker import --change 'ENTRYPOINT ["/entrypoint"]' \
		--change 'ENV PATH=/usr/lib/postgresql/15/bin:/usr/bin:/bin' /var/lib/postgres-15.tar postgres:15
EOF
chmod +x "$1/usr/local/sbin/import-postgres"

# cloud-init writes the agent's settings, so the agent starts after it.
mkdir -p "$1/etc/systemd/system/trove-guestagent.service.d"
cat >"$1/etc/systemd/system/trove-guestagent.service.d/docker.conf" <<'EOF'
[Unit]
After=cloud-init.service docker.service
Wants=docker.service

[Service]
SupplementaryGroups=docker
ExecStartPre=/usr/local/sbin/import-postgres
EOF
chroot "$1" systemctl --quiet enable trove-guestagent
echo 'trove ALL=(ALL) NOPASSWD: ALL' >"$1/etc/sudoers.d/trove"
chroot "$1" install -d -o trove /opt/trove-guestagent
echo 'manage_etc_hosts: localhost' >"$1/etc/cloud/cloud.cfg.d/90_trove.cfg" # sudo looks up the host's name

agent=$1/usr/lib/python3/dist-packages/trove/guestagent
# Since psycopg2 2.9, "with" on a connection opens a transaction, in which CREATE DATABASE fails.
sed -i 's/^import psycopg2$/import contextlib\n&/; s/with \(psycopg2.connect(self.connect_str)\) as/with contextlib.closing(\1) as/' \
	"$agent/datastore/postgres/service.py"
# psql exits with 2 while the server starts. The agent would take that for success, and create no users.
sed -i 's/if ret == 1:/if ret != 0:/' "$agent/utils/docker.py"
