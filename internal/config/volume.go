package config

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
)

// kafkaDataDirs are where Kafka's images keep their data by default.
var kafkaDataDirs = []string{"/var/lib/kafka/data", "/bitnami/kafka/data", "/kafka", "/tmp/kraft-combined-logs", "/tmp/kafka-logs"}

// missedVolume returns a mount point that was meant for the data but does not contain the data directory, or "". mounts is the text of
// /proc/self/mounts. The image's /data is always a volume, and a container cannot tell whether that is an anonymous one.
func missedVolume(mounts, data string, given properties) string {
	var points []string
	for line := range strings.Lines(mounts) {
		if f := strings.Fields(line); len(f) > 2 && f[1] != "/" && f[1] != "/tmp" {
			points = append(points, strings.ReplaceAll(f[1], `\040`, " "))
		}
	}
	contains := func(point, dir string) bool { return strings.HasPrefix(path.Clean(dir)+"/", point+"/") }
	meant := slices.Concat(units.SplitList(given["LOG_DIRS"].value+","+given["LOG_DIR"].value), kafkaDataDirs)
	if !slices.ContainsFunc(points, func(point string) bool { return contains(point, data) }) {
		meant = append(meant, "/data")
	}
	for _, dir := range meant {
		for _, point := range points {
			if contains(point, dir) && !contains(point, data) {
				return point
			}
		}
	}
	return ""
}

// VolumeRemedy says how a container's user gets access to its data directory.
func VolumeRemedy() string {
	return fmt.Sprintf("use a new named volume and a user in group 0 (--user %d:0), or run \"chown -R %[1]d\" on the mounted directory",
		os.Getuid())
}
