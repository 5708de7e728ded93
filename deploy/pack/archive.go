package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/cli"
)

type build struct {
	version  string
	time     time.Time
	programs fs.FS
	modules  func(program []byte) ([]string, error) // lists the libraries in a program
	out      string
}

// file is one entry of an archive or a layer; a name that ends with / is a directory.
type file struct {
	name  string
	mode  int64
	owner int    // the group is always 0
	link  string // the target of a symbolic link
	data  []byte
}

func (b *build) archives(platforms []string) error {
	extras, err := b.extras()
	if err != nil {
		return err
	}
	var sums strings.Builder
	for _, p := range platforms {
		system, _, _ := strings.Cut(p, "/")
		program, pack, suffix := "whippet", tarball, ".tar.gz"
		if system == "windows" {
			program, pack, suffix = "whippet.exe", zipped, ".zip"
		}
		data, err := fs.ReadFile(b.programs, p+"/"+program)
		if err != nil {
			return err
		}
		notices, err := b.notices(p, data)
		if err != nil {
			return err
		}
		name := "whippet-" + b.version + "-" + strings.ReplaceAll(p, "/", "-")
		files := []file{
			{name: name + "/", mode: 0o755},
			{name: name + "/" + program, mode: 0o755, data: data},
			{name: name + "/" + noticesName, mode: 0o644, data: notices},
		}
		for _, f := range extras {
			f.name = name + "/" + f.name
			files = append(files, f)
		}
		archive, err := pack(files, b.time)
		if err != nil {
			return err
		}
		if err := write(filepath.Join(b.out, name+suffix), archive); err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(archive), name+suffix)
	}
	return write(filepath.Join(b.out, "checksums.txt"), []byte(sums.String()))
}

// extras are what every archive has beside the program.
func (b *build) extras() ([]file, error) {
	var page bytes.Buffer
	if err := cli.ManPage(&page, b.version); err != nil {
		return nil, err
	}
	files := []file{{name: "whippet.1", mode: 0o644, data: page.Bytes()}}
	for _, shell := range []string{"bash", "elvish", "fish", "powershell", "zsh"} {
		var script bytes.Buffer
		command := cli.Process{Args: []string{"completion", shell}, Stdout: &script, Stderr: os.Stderr}
		if code := cli.Run(context.Background(), command); code != 0 {
			return nil, fmt.Errorf("completion for %s: exit code %d", shell, code)
		}
		files = append(files, file{name: "completion." + shell, mode: 0o644, data: script.Bytes()})
	}
	for _, name := range []string{
		"LICENSE", "deploy/pack/release/README.md", "deploy/systemd/whippet.service",
		"deploy/monitoring/alerts.yaml", "deploy/monitoring/dashboard.json",
	} {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		files = append(files, file{name: filepath.Base(name), mode: 0o644, data: data})
	}
	return files, nil
}

// tarball packs files into a compressed tar archive.
func tarball(files []file, at time.Time) ([]byte, error) {
	plain, err := tarred(files, at)
	if err != nil {
		return nil, err
	}
	return gzipped(plain)
}

func tarred(files []file, at time.Time) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, f := range files {
		h := &tar.Header{Name: f.name, Mode: f.mode, Uid: f.owner, ModTime: at, Size: int64(len(f.data)), Typeflag: tar.TypeReg}
		if strings.HasSuffix(f.name, "/") {
			h.Typeflag = tar.TypeDir
		} else if f.link != "" {
			h.Typeflag, h.Linkname = tar.TypeSymlink, f.link
		}
		if err := w.WriteHeader(h); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

func gzipped(plain []byte) ([]byte, error) {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := w.Write(plain); err != nil {
		return nil, err
	}
	err := w.Close()
	return out.Bytes(), err
}

func zipped(files []file, at time.Time) ([]byte, error) {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, f := range files {
		h := &zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: at}
		h.SetMode(fs.FileMode(f.mode))
		entry, err := w.CreateHeader(h)
		if err != nil {
			return nil, err
		}
		if _, err := entry.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

func write(name string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, data, 0o644)
}
