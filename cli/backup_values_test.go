package cli

import "testing"

func TestPeriod_ReadsWhatPeopleType(t *testing.T) {
	for text, want := range map[string]string{
		"30d": "30d", " 2 Weeks ": "14d", "36h": "36h", "1.5h": "90min", "90s": "90s", "1y": "366d", "6months": "186d", "OFF": "",
		"30": "error", "6m": "error", "1y6m": "error", "6m 2d": "error", "1h30m": "90min", "1m30s": "90s", "-1d": "error", "d": "error", "99999999999999y": "error", "": "error",
	} {
		var p period
		if err := p.Set(text); (err != nil) != (want == "error") || err == nil && p.String() != want {
			t.Errorf("%q is %q, want %q: %v", text, p.String(), want, err)
		}
	}
}

func TestBandwidth_TellsBitsFromBytes(t *testing.T) {
	for text, want := range map[string]bandwidth{
		"50MiB/s": 50 << 20, "50M": 50 << 20, "8 Mbit/s": 1e6, "8Mb/s": 1e6, "8Mbps": 1e6, "8MB/s": 8e6, "8MBps": 8e6, "off": 0, "50": -1, "fast": -1,
	} {
		var b bandwidth
		if err := b.Set(text); (err != nil) != (want < 0) || err == nil && b != want {
			t.Errorf("%q is %d, want %d: %v", text, b, want, err)
		}
	}
}
