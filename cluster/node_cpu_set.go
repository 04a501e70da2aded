package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxCPUNumber is one more than the highest number of a CPU that Linux can have (NR_CPUS).
const maxCPUNumber = 8192

// CPUSet is a set of CPU numbers in ascending order.
type CPUSet []int

// ParseCPUSet reads a list as Linux, libvirt and Nova write it: "0-3,8". A part that begins with ^ is
// left out, wherever it stands. An empty text is the empty set.
func ParseCPUSet(text string) (CPUSet, error) {
	var member, excluded [maxCPUNumber]bool
	if len(text) > maxLongText {
		return nil, fmt.Errorf("the list of CPUs is longer than %d bytes", maxLongText)
	}
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		into := &member
		span, exclude := strings.CutPrefix(part, "^")
		if exclude {
			into = &excluded
		}
		from, to, isRange := strings.Cut(span, "-")
		if !isRange {
			to = from
		}
		first, errFirst := strconv.ParseUint(strings.TrimSpace(from), 10, 32)
		last, errLast := strconv.ParseUint(strings.TrimSpace(to), 10, 32)
		if errFirst != nil || errLast != nil || first > last || last >= maxCPUNumber {
			return nil, fmt.Errorf("%.40q is not a CPU number below %d or a range such as 4-7", part, maxCPUNumber)
		}
		for cpu := first; cpu <= last; cpu++ {
			into[cpu] = true
		}
	}
	var set CPUSet
	for cpu := range member {
		if member[cpu] && !excluded[cpu] {
			set = append(set, cpu)
		}
	}
	return set, nil
}

// String writes the set as ParseCPUSet reads it.
func (s CPUSet) String() string {
	var parts []string
	for i := 0; i < len(s); i++ {
		first := s[i]
		for i+1 < len(s) && s[i+1] == s[i]+1 {
			i++
		}
		if s[i] == first {
			parts = append(parts, strconv.Itoa(first))
		} else {
			parts = append(parts, fmt.Sprintf("%d-%d", first, s[i]))
		}
	}
	return strings.Join(parts, ",")
}

// Has reports whether a CPU is in the set.
func (s CPUSet) Has(cpu int) bool {
	_, ok := slices.BinarySearch(s, cpu)
	return ok
}

// Without returns the CPUs of s that are not in other.
func (s CPUSet) Without(other CPUSet) (rest CPUSet) {
	for _, cpu := range s {
		if !other.Has(cpu) {
			rest = append(rest, cpu)
		}
	}
	return rest
}

// CPUSetOf returns the set of the CPUs in any of the lists.
func CPUSetOf(lists ...[]int) CPUSet {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}

func cpuRange(first, count int) CPUSet {
	set := make(CPUSet, count)
	for i := range set {
		set[i] = first + i
	}
	return set
}
