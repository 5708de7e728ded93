package vfs

import (
	"bytes"
	"errors"
	"testing"
)

func TestChangesToAnExtendedFileReachNoOther(t *testing.T) {
	const size = 4096
	for name, change := range map[string]func(*Mem, File) error{
		"write": func(_ *Mem, f File) error {
			_, err := f.WriteAt([]byte{1}, 7)
			return err
		},
		"write after a truncation": func(_ *Mem, f File) error {
			shortened := f.Truncate(0)
			_, err := f.WriteAt([]byte{1}, 7)
			return errors.Join(shortened, err, f.Truncate(size))
		},
		"corruption": func(m *Mem, _ File) error {
			m.Corrupt("/changed", 7, 1)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := NewMem(1)
			extended := func(name string) File {
				f, err := m.Create(name)
				if err != nil {
					t.Fatal(err)
				}
				if err := errors.Join(f.Truncate(size), f.Sync(), m.SyncDir("/")); err != nil {
					t.Fatal(err)
				}
				return f
			}
			expect := func(fs FS, name string, at7 byte) {
				t.Helper()
				want := make([]byte, size)
				want[7] = at7
				if got, err := ReadFile(fs, name, size); err != nil || !bytes.Equal(got, want) {
					t.Errorf("%s: want zeros, and %d at offset 7: %v", name, at7, err)
				}
			}
			extended("/other")
			f := extended("/changed")
			before := m.KillClone()
			if err := errors.Join(change(m, f), f.Sync(), f.DropCache(0, size)); err != nil {
				t.Fatal(err)
			}
			expect(before, "/changed", 0)
			for _, fs := range []FS{m, m.KillClone(), m.CrashClone(1)} {
				expect(fs, "/changed", 1)
				expect(fs, "/other", 0)
			}
		})
	}
}
