package broker

import "os"

// OpenFiles returns the number of the process's open files and their limit; 0 = unknown.
func (b *Broker) OpenFiles() (count, limit uint64) {
	const descriptors = "/proc/self/fd"
	if info, err := os.Stat(descriptors); err == nil && info.Size() > 0 { // since Linux 6.2 the size is the count
		return uint64(info.Size()), b.cfg.FileLimit
	}
	entries, _ := os.ReadDir(descriptors)
	return uint64(len(entries)), b.cfg.FileLimit
}
