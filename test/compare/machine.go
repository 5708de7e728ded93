package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// describe returns a Markdown table with the command, the versions and the hardware. Whatever cannot be determined is "unknown".
func (s *systemsRun) describe(ctx context.Context, args []string) string {
	output := func(program string, args ...string) string {
		out, err := exec.CommandContext(ctx, program, args...).Output()
		if err != nil {
			return "unknown"
		}
		first, _, _ := strings.Cut(string(out), "\n")
		return first
	}
	versions := []string{output(s.program, "--version") + " with its Go client"}
	if s.kafka != nil {
		jar := "unknown"
		if found, _ := filepath.Glob(filepath.Join(s.kafka.jars, "kafka_*.jar")); len(found) > 0 { // the pattern is valid
			jar = strings.TrimSuffix(found[0][strings.LastIndexByte(found[0], '-')+1:], ".jar")
		}
		versions = append(versions,
			fmt.Sprintf("Kafka %s on %s with franz-go %s", jar, output("java", "--version"), moduleVersion("github.com/twmb/franz-go")))
	}
	if s.nats != "" {
		server := strings.Replace(output(s.nats, "-v"), ":", "", 1)
		versions = append(versions, server+" with nats.go "+moduleVersion("github.com/nats-io/nats.go"))
	}
	kib, _ := strconv.ParseFloat(strings.TrimSuffix(procValue("/proc/meminfo", "MemTotal"), " kB"), 64) // 0 = unknown
	return fmt.Sprintf(`
| Item | Value |
|---|---|
| Command | %s |
| Rounds | %d of %v |
| Versions | %s; %s |
| Hardware | %d cores (%s), %.0f GiB of memory, %s, %s file system |
`, "`"+strings.Join(append([]string{"go run ."}, args...), " ")+"`", s.rounds, s.duration, strings.Join(versions, "; "), runtime.Version(),
		runtime.NumCPU(), procValue("/proc/cpuinfo", "model name"), kib/(1<<20), output("uname", "-sr"), fileSystem(s.dir))
}

func moduleVersion(path string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range info.Deps {
			if module.Path == path {
				return module.Version
			}
		}
	}
	return "unknown"
}

// procValue returns the value of the first "key: value" line of a file.
func procValue(file, key string) string {
	text, _ := os.ReadFile(file) // missing on other systems than Linux
	for line := range strings.Lines(string(text)) {
		if k, v, _ := strings.Cut(line, ":"); strings.TrimSpace(k) == key {
			return strings.TrimSpace(v)
		}
	}
	return "unknown"
}

// deviceOf returns the "major:minor" of the device that holds a directory, or "".
func deviceOf(dir string) string {
	var stat unix.Stat_t
	if unix.Stat(dir, &stat) != nil {
		return ""
	}
	return fmt.Sprintf("%d:%d", unix.Major(uint64(stat.Dev)), unix.Minor(uint64(stat.Dev)))
}

// fileSystem returns the type of the file system that holds a directory.
func fileSystem(dir string) string {
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // missing on other systems than Linux
	device, kind := deviceOf(dir), ""
	for line := range strings.Lines(string(mounts)) {
		if mount, source, _ := strings.Cut(line, " - "); strings.Fields(mount)[2] == device {
			kind, _, _ = strings.Cut(source, " ")
		}
	}
	return cmp.Or(kind, "unknown")
}

// deviceFlushes returns how many cache flushes the disk that holds a directory has completed, or 0 if Linux does not count them.
func deviceFlushes(dir string) int {
	const flushField = 15 // see Documentation/block/stat.rst
	device := "/sys/dev/block/" + deviceOf(dir)
	if _, err := os.Stat(device + "/partition"); err == nil {
		device += "/.." // flushes are counted for the whole disk
	}
	stat, _ := os.ReadFile(device + "/stat") // missing if there is no such disk
	fields := strings.Fields(string(stat))
	if len(fields) <= flushField {
		return 0
	}
	n, _ := strconv.Atoi(fields[flushField]) // the kernel writes numbers
	return n
}
