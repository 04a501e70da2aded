#!/bin/sh
# Runs in a host of the lab. It mounts a writable view of the tree $1 at $2, gives the host the address
# $3 on the guests' network, and copies the CA certificate $4 and the tests' files into the view.
set -eu
cd "$(dirname "$0")"
mkdir "$2" "$2.upper" "$2.work"
mount -t overlay -o "lowerdir=$1,upperdir=$2.upper,workdir=$2.work" overlay "$2"
mount -t proc proc "$2/proc"
mount --rbind /dev "$2/dev"
ip address add "$3/24" dev br0
echo "127.0.0.1 localhost $(hostname)" >"$2/etc/hosts"
: >"$2/etc/resolv.conf"
cp "$4" "$2/usr/local/share/ca-certificates/kilonova.crt"
cp ./*.yaml "$2/root"
install systemctl "$2/usr/local/bin"

# Two cores have no use for more workers, or for Erlang's busy waiting.
sed -i 's/^processes = .*/processes = 1/' "$2/etc/heat/heat-api-uwsgi.ini"
echo 'SERVER_ADDITIONAL_ERL_ARGS="+sbwt none +sbwtdcpu none +sbwtdio none"' >>"$2/etc/rabbitmq/rabbitmq-env.conf"
