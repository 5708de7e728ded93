//go:build unix

package broker

import "golang.org/x/sys/unix"

// ownCPU returns the CPU seconds of the process.
func ownCPU() float64 {
	var ru unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &ru) // it knows no error but a wrong argument
	return seconds(ru.Utime) + seconds(ru.Stime)
}

func seconds(t unix.Timeval) float64 { return float64(t.Sec) + float64(t.Usec)/1e6 }

func kernelRelease() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return ""
	}
	return unix.ByteSliceToString(u.Release[:])
}
