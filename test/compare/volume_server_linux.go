package main

import (
	"context"
	"errors"
	"os/signal"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"
)

// runVolumeServer serves the image of a slow volume in a directory, until SIGTERM.
func runVolumeServer(args []string) error {
	if len(args) != 1 {
		return errors.New("volume-server takes one directory")
	}
	signal.Ignore(syscall.SIGINT) // the parent has yet to unmount the volume
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	content, err := unix.Mmap(-1, 0, volumeBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE|unix.MAP_NORESERVE)
	if err != nil {
		return err
	}
	root := new(fs.Inode)
	server, err := fs.Mount(args[0], root, &fs.Options{
		MountOptions: fuse.MountOptions{DirectMountStrict: true, MaxWrite: 1 << 20, DisableXAttrs: true},
		OnAdd: func(ctx context.Context) {
			image := &slowImage{content: content, limits: newVolumeLimits()}
			root.AddChild(volumeImage, root.NewPersistentInode(ctx, image, fs.StableAttr{}), false)
		},
	})
	if err != nil {
		return err
	}
	<-ctx.Done()
	return server.Unmount()
}

// volumeLimits are those of reads and writes together.
type volumeLimits struct{ operations, bytes *rate.Limiter }

func newVolumeLimits() volumeLimits {
	const burstsPerSecond = int(time.Second / volumeBurst)
	return volumeLimits{
		operations: rate.NewLimiter(volumeOperations, volumeOperations/burstsPerSecond),
		bytes:      rate.NewLimiter(volumeBandwidth, volumeBandwidth/burstsPerSecond),
	}
}

// delay charges a request, and returns how long it must wait.
func (l volumeLimits) delay(now time.Time, bytes int) time.Duration {
	operations := (bytes + volumeMaxOperation - 1) / volumeMaxOperation
	return max(l.operations.ReserveN(now, operations).DelayFrom(now), l.bytes.ReserveN(now, bytes).DelayFrom(now))
}

// slowImage is a file in memory, so that the machine's own disk has no part in the result.
type slowImage struct {
	fs.Inode

	content []byte
	limits  volumeLimits
}

func (*slowImage) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode = 0o600
	out.Size = volumeBytes
	return 0
}

func (*slowImage) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

func (m *slowImage) Read(_ context.Context, _ fs.FileHandle, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	sleepExactly(m.limits.delay(time.Now(), len(dest)))
	return fuse.ReadResultData(dest[:copy(dest, m.content[min(off, volumeBytes):])]), 0
}

func (m *slowImage) Write(_ context.Context, _ fs.FileHandle, data []byte, off int64) (uint32, syscall.Errno) {
	sleepExactly(m.limits.delay(time.Now(), len(data)))
	return uint32(copy(m.content[min(off, volumeBytes):], data)), 0
}

func (*slowImage) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	sleepExactly(volumeFlush)
	return 0
}

// sleepExactly avoids Go's timers, which can be a millisecond late.
func sleepExactly(d time.Duration) {
	left := unix.NsecToTimespec(d.Nanoseconds())
	for again := d > 0; again; {
		again = errors.Is(unix.Nanosleep(&left, &left), unix.EINTR)
	}
}
