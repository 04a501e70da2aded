package usertext

import (
	"archive/zip"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestTimeZone_ReadsAnyCaseAndSpaces(t *testing.T) {
	for text, want := range map[string]string{
		"": "UTC", "utc": "UTC", "europe/berlin ": "Europe/Berlin", " AMERICA/NEW YORK": "America/New_York", "Asia / Tokyo": "Asia/Tokyo",
		"local": "", "Local": "", "localtime": "", "Mars/Olympus": "", "UTC+2": "", "../UTC": "", "Europe": "",
	} {
		if zone, err := TimeZone(text); (err != nil) != (want == "") || err == nil && zone.String() != want {
			t.Errorf("%q: got %v, %v; want %q", text, zone, err, want)
		}
	}
}

func TestTimeZone_FindsEveryZoneOfTheDatabaseInLowerCase(t *testing.T) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	database, err := zip.OpenReader(filepath.Join(strings.TrimSpace(string(root)), "lib/time/zoneinfo.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer database.Close()
	for _, f := range database.File {
		if zone, err := TimeZone(strings.ToLower(f.Name)); err != nil || zone.String() != f.Name {
			t.Errorf("%s: got %v, %v", f.Name, zone, err)
		}
	}
}
