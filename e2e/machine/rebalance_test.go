package machine

import "testing"

// rebalance keeps one host's CPU busy with two guests. By what the hosts measure, one of them moves.
func rebalance(t *testing.T, from, to *host) {
	from.step(t, "two busy servers start", `
		printf '\xeb\xfe' >/tmp/busy.raw; printf '\x55\xaa' | dd of=/tmp/busy.raw bs=1 seek=510; truncate -s 1M /tmp/busy.raw
		kilonova image create --disk-format raw --file /tmp/busy.raw busy
		for name in busy1 busy2; do kilonova server create --image busy --flavor tiny --network none --host `+from.name+` $wait $name; done`)
	t.Log(to.step(t, "a move is suggested", `suggested() { kilonova cluster rebalance --dry-run | grep busy; }; await 600 suggested`))
	to.step(t, "one server moves here", `
		moved() { kilonova cluster rebalance --wait && pgrep qemu-system; }
		await 900 moved; same 1 $(pgrep -c qemu-system)`)
	to.step(t, "they are deleted", `kilonova server delete $wait busy1 busy2; kilonova image delete busy`)
}
