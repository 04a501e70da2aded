package main

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

const printed = `{0} tempest.api.image.v2.test_images.ListImagesTest.test_index [0.014s] ... ok
{1} tempest.api.image.v2.test_images.ListImagesTest.test_get [1.250913s] ... FAILED

Captured traceback:
~~~~~~~~~~~~~~~~~~~
    Traceback (most recent call last):
      File "x.py", line 3, in test_get
    tempest.lib.exceptions.NotFound: Object not found
    Details: {'message': 'no such image'}

{1} setUpClass (tempest.api.network.test_routers.RoutersTest) ... SKIPPED: router extension not enabled.
{0} setUpClass (tempest.api.identity.v3.test_users.UsersTest) [0.000000s] ... FAILED

======
Totals
======
 - Passed: 1
`

// What stestr prints is read line by line; of a failure, what follows its line is kept.
func TestReadResults_TakesOutcomesAndTheirCauses(t *testing.T) {
	var told int
	all, err := readResults(strings.NewReader(printed), func(result) { told++ })
	if err != nil {
		t.Fatal(err)
	}
	want := []result{
		{Name: "tempest.api.image.v2.test_images.ListImagesTest.test_index", Outcome: passed},
		{Name: "tempest.api.image.v2.test_images.ListImagesTest.test_get", Outcome: failed},
		{Name: "tempest.api.network.test_routers.RoutersTest.setUpClass", Outcome: skipped, Detail: "router extension not enabled."},
		{Name: "tempest.api.identity.v3.test_users.UsersTest.setUpClass", Outcome: failed},
	}
	if told != len(want) || len(all) != len(want) {
		t.Fatalf("%d results, %d told", len(all), told)
	}
	for i, r := range all {
		if r.Name != want[i].Name || r.Outcome != want[i].Outcome || r.Outcome == skipped && r.Detail != want[i].Detail {
			t.Errorf("result %d is %+v, want %+v", i, r, want[i])
		}
	}
	if got := all[1].cause(); got != "tempest.lib.exceptions.NotFound: Object not found Details: {'message': 'no such image'}" {
		t.Errorf("the cause is %q", got)
	}
	got := tally(all)
	if want := []string{"identity: 0 passed, 1 failed, 0 skipped", "image: 1 passed, 1 failed, 0 skipped", "network: 0 passed, 0 failed, 1 skipped"}; !slices.Equal(got, want) {
		t.Errorf("the tally is %q", got)
	}
}

// The list is held against the results in both ways: what fails has to be in it, and what passes must not be.
func TestJudge_TheListHoldsInBothDirections(t *testing.T) {
	list, err := readExpected(strings.NewReader("# a list\n\nimage\\.a\\..* -> not served\nimage\\.b\\.test_x -> not ours\nskip image\\.skipped\\..* -> gone\nmay image\\.race -> a race\n"))
	if err != nil {
		t.Fatal(err)
	}
	of := func(name string, o outcome) result { return result{Name: "tempest.api." + name, Outcome: o} }
	for _, c := range []struct {
		scenario string
		results  []result
		whole    bool
		want     []string // the beginning of each difference
	}{
		{"all as expected", []result{of("image.a.t1", failed), of("image.b.test_x", failed), of("image.c.t", passed), of("image.skipped.t", skipped)}, true, nil},
		{"a race that is won", []result{of("image.race", passed)}, false, nil},
		{"a race that is lost", []result{of("image.race", failed), of("image.race", skipped)}, false, nil},
		{"a part of the tests", []result{of("image.c.t", passed)}, false, nil},
		{"a new failure", []result{of("image.c.t", failed)}, false, []string{"tempest.api.image.c.t fails"}},
		{"a new success", []result{of("image.a.t1", failed), of("image.a.t2", passed)}, false, []string{"tempest.api.image.a.t2 passes now"}},
		{"a name that is longer than the one of the list", []result{of("image.b.test_xy", failed)}, false, []string{"tempest.api.image.b.test_xy fails"}},
		{"a new skip", []result{of("image.c.t", skipped)}, false, []string{"tempest.api.image.c.t is skipped"}},
		{"skipped instead of failed", []result{of("image.a.t", skipped)}, false, []string{"tempest.api.image.a.t is skipped"}},
		{"failed instead of skipped", []result{of("image.skipped.t", failed)}, false, []string{"tempest.api.image.skipped.t fails"}},
		{"no longer skipped", []result{of("image.skipped.t", passed)}, false, []string{"tempest.api.image.skipped.t passes now"}},
		{"what nothing bears out", []result{of("image.a.t", failed), of("image.b.test_x", skipped)}, true, []string{"tempest.api.image.b.test_x is skipped",
			`nothing is FAILED that expected.txt lists as ^tempest\.api\.(?:image\.b`, `nothing is SKIPPED that expected.txt lists as ^tempest\.api\.(?:image\.skipped`}},
	} {
		got := judge(c.results, list, c.whole)
		if !slices.EqualFunc(got, c.want, strings.HasPrefix) {
			t.Errorf("%s: %q, want %q", c.scenario, got, c.want)
		}
	}
}

// Routers are built one day, and the cloud says so. The line of the tests that are skipped without them must go, whichever tests are run.
func TestOutdated_WhatTheCloudHasByNow(t *testing.T) {
	list, err := readExpected(strings.NewReader("without router network\\.routers -> there are none\nwithout trunk network\\.trunks -> no\nskip network\\.x -> gone\n"))
	if err != nil {
		t.Fatal(err)
	}
	skip := []result{{Name: "tempest.api.network.routers", Outcome: skipped}, {Name: "tempest.api.network.trunks", Outcome: skipped}, {Name: "tempest.api.network.x", Outcome: skipped}}
	if wrong := judge(skip, list, true); len(wrong) > 0 {
		t.Errorf("without routers it says %q", wrong)
	}
	has := resources{served: []string{"binding", "router"}}
	if wrong := outdated(list, has.Serves); len(wrong) != 1 || !strings.HasPrefix(wrong[0], "the cloud has router now") {
		t.Errorf("with routers it says %q", wrong)
	}
}

func TestForVersion_LeavesOutTheLinesOfOtherVersions(t *testing.T) {
	list, err := readExpected(strings.NewReader("1 a -> both\nv33 2 skip b -> old\nv43 3 skip b -> new\n"))
	if err != nil {
		t.Fatal(err)
	}
	for version, want := range map[int][]int{33: {1, 2}, 43: {1, 3}, 50: {1}} {
		var counts []int
		for _, k := range forVersion(list, version) {
			counts = append(counts, k.Count)
		}
		if !slices.Equal(counts, want) {
			t.Errorf("Tempest %d has lines with the counts %v, want %v", version, counts, want)
		}
	}
}

func TestReadExpected_RefusesWhatSaysNoReason(t *testing.T) {
	for _, bad := range []string{"image.*", "image.* -> ", " -> reason", "image.( -> reason", "skip  -> reason", "without router -> reason"} {
		if _, err := readExpected(strings.NewReader("# fine\n" + bad)); err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%q gives %v", bad, err)
		}
	}
	if list, err := readExpected(bytes.NewReader(expectedText)); err != nil || len(list) == 0 {
		t.Errorf("our own list: %d entries, %v", len(list), err)
	}
}

func FuzzReadResults(f *testing.F) {
	f.Add([]byte(printed))
	f.Add([]byte("{0} x ... FAILED\r\n\xff\xfe"))
	f.Add([]byte("{99999999999999999999} setUpClass () ... ok"))
	f.Fuzz(func(t *testing.T, data []byte) {
		all, err := readResults(bytes.NewReader(data), nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range all {
			if r.Name == "" || len(r.Detail) > maxDetail && r.Outcome == failed {
				t.Errorf("result %+v", r)
			}
			r.cause()
		}
	})
}
