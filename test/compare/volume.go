package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// The slow volume imitates the network storage that cloud providers attach by default.
const (
	volumeBytes        = 8 << 30
	volumeFlush        = 2 * time.Millisecond
	volumeOperations   = 3000 // per second
	volumeBandwidth    = 125_000_000
	volumeMaxOperation = 256 << 10             // a larger request counts as several
	volumeBurst        = 10 * time.Millisecond // how much unused time the limits can catch up on
	volumeImage        = "image"
)

// slowVolume is XFS on a loop device, whose image a process of its own serves through FUSE.
type slowVolume struct {
	path   string // of the file system
	fuse   string
	server *process
}

// mountSlowVolume needs root, and mkfs.xfs on the path. The caller must call unmount, also after an error.
func mountSlowVolume(ctx context.Context, dir string) (*slowVolume, error) {
	v := &slowVolume{fuse: filepath.Join(dir, "fuse")}
	path := filepath.Join(dir, "volume")
	self, err := os.Executable()
	err = errors.Join(err, os.Mkdir(v.fuse, 0o700), os.Mkdir(path, 0o700))
	if err != nil {
		return v, err
	}
	log := filepath.Join(dir, "volume.log")
	v.server, err = launch(exec.CommandContext(context.WithoutCancel(ctx), self, "volume-server", v.fuse), log) // it must outlive the mount
	if err != nil {
		return v, err
	}
	image := filepath.Join(v.fuse, volumeImage)
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err = retry(ctx, func() error {
		_, err := os.Stat(image)
		return err
	})
	if err != nil {
		said, _ := os.ReadFile(log) // only for the message
		return v, fmt.Errorf("%w\n%s", err, said)
	}
	err = runCommand(ctx, "mkfs.xfs", "-q", image)
	if err != nil {
		return v, err
	}
	err = runCommand(ctx, "mount", "-o", "loop", image, path)
	if err == nil {
		v.path = path
	}
	return v, err
}

func (v *slowVolume) unmount(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	if v.path != "" {
		err = runCommand(ctx, "umount", v.path)
	}
	if v.server != nil {
		err = errors.Join(err, v.server.stop())
	}
	return err
}

func runCommand(ctx context.Context, program string, args ...string) error {
	out, err := exec.CommandContext(ctx, program, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", program, err, out)
	}
	return nil
}
