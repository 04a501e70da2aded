package usage

import "math"

// The series of a history.
const (
	cpu = iota
	memory
	diskRead
	diskWrite
	networkIn
	networkOut
	diskUsed // hosts only
	readIOPS
	writeIOPS
	readLatency // in microseconds
	writeLatency
	flushIOPS // guests only, as are all others but memoryPressure
	flushLatency
	cpuWait // a share from 0 to 1, as are all that follow
	cpuThrottled
	diskThrottled
	networkThrottled
	replicaWait
	memoryPressure // of the host, also in a guest's history
	fileSystemUsed
	seriesCount
)

var seriesNames = [seriesCount]string{
	"cpu", "memory", "disk_read", "disk_write", "network_in", "network_out", "disk_used",
	"disk_read_iops", "disk_write_iops", "disk_read_latency", "disk_write_latency",
	"disk_flush_iops", "disk_flush_latency", "cpu_wait", "cpu_throttled", "disk_throttled", "network_throttled",
	"replica_wait", "memory_pressure", "file_system_used",
}

// hasSeries reports whether the history of a guest or of a host has a series.
func hasSeries(guest bool, series int) bool {
	if guest {
		return series != diskUsed
	}
	return series < flushIOPS || series == memoryPressure
}

// A sample has a value for each series, or NaN where that is unknown.
type sample [seriesCount]float64

func unknownSample() (s sample) {
	for i := range s {
		s[i] = math.NaN()
	}
	return s
}

// A value is an unsigned floating-point number with 6 bits of exponent and 10 of mantissa. It is
// accurate to 0.05 % between 2^-13 and 2^50. Smaller numbers become zero.
type value uint16

const (
	unknown value = 0 // so that a new point has no values
	zero    value = 1

	mantissaShift = 52 - 10           // the bits of a float64 that are dropped
	exponentBias  = (1023 - 14) << 10 // of a float64, after the shift
	smallest      = 1.0 / (1 << 13)
)

func pack(f float64) value {
	if f < smallest {
		return zero
	}
	rounded := (math.Float64bits(f) + 1<<(mantissaShift-1)) >> mantissaShift
	return value(min(rounded-exponentBias, math.MaxUint16))
}

// float returns the number of a value that is not unknown.
func (v value) float() float64 {
	if v == zero {
		return 0
	}
	return math.Float64frombits((uint64(v) + exponentBias) << mantissaShift)
}
