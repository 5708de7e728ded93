package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/whippetmq/whippet/test/testbin"
)

// TestArchives: the same programs give the same archives, and the list of checksums is true.
func TestArchives(t *testing.T) {
	t.Chdir("../..")
	var sums [2]string
	for i := range sums {
		b := build{version: "1.2.3", time: time.Unix(1_700_000_000, 0), out: t.TempDir(), programs: fstest.MapFS{
			"linux/arm64/whippet": {Data: []byte("one")}, "windows/amd64/whippet.exe": {Data: []byte("two")},
		}}
		if err := b.archives([]string{"linux/arm64", "windows/amd64"}); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(b.out, "checksums.txt"))
		if err != nil {
			t.Fatal(err)
		}
		sums[i] = string(text)
		for line := range strings.Lines(sums[i]) {
			sum, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
			archive, err := os.ReadFile(filepath.Join(b.out, name))
			if err != nil || digest(archive) != "sha256:"+sum {
				t.Errorf("%s: %v, it is %s", line, err, digest(archive))
			}
			if strings.HasSuffix(name, ".zip") {
				listed(t, archive)
			}
		}
	}
	if sums[0] != sums[1] || strings.Count(sums[0], "\n") != 2 || !strings.Contains(sums[0], "  whippet-1.2.3-windows-amd64.zip\n") {
		t.Errorf("checksums:\n%s\nand then:\n%s", sums[0], sums[1])
	}
}

// listed checks that an archive has what the pages of docs/operations take from it.
func listed(t *testing.T, archive []byte) {
	t.Helper()
	r, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range r.File[1:] { // behind the directory
		got = append(got, path.Base(f.Name))
	}
	slices.Sort(got)
	want := []string{
		"LICENSE", "README.md", "alerts.yaml", "completion.bash", "completion.elvish", "completion.fish", "completion.powershell",
		"completion.zsh", "dashboard.json", "whippet.1", "whippet.exe", "whippet.service",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the archive has %v, not %v", got, want)
	}
}

// TestImage reads the layout as a registry would, and runs the program in what it unpacks to, as the image's user.
func TestImage(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("images are for Linux")
	}
	target := "linux/" + runtime.GOARCH
	path, err := testbin.Whippet()
	if err != nil {
		t.Fatal(err)
	}
	binary, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	programs := fstest.MapFS{target + "/whippet": {Data: binary, Mode: 0o755}}
	b := build{version: "1.2.3", time: time.Unix(1_700_000_000, 0), programs: programs, out: t.TempDir()}
	if err := b.image([]string{target}, []byte("authorities")); err != nil {
		t.Fatal(err)
	}
	layout := filepath.Join(b.out, "image")
	read := func(d descriptor, into any) []byte {
		t.Helper()
		data, err := os.ReadFile(filepath.Join(layout, "blobs", strings.Replace(d.Digest, ":", "/", 1)))
		if err != nil || len(data) != d.Size || digest(data) != d.Digest {
			t.Fatalf("%+v: %v, %d bytes, %s", d, err, len(data), digest(data))
		}
		if into != nil {
			if err := json.Unmarshal(data, into); err != nil {
				t.Fatal(err)
			}
		}
		return data
	}
	var top, all index
	text, err := os.ReadFile(filepath.Join(layout, "index.json"))
	if err == nil {
		err = json.Unmarshal(text, &top)
	}
	if err != nil {
		t.Fatal(err)
	}
	read(top.Manifests[0], &all)
	var m manifest
	var c config
	read(all.Manifests[0], &m)
	read(m.Config, &c)
	plain, err := gzip.NewReader(bytes.NewReader(read(m.Layers[0], nil)))
	if err != nil {
		t.Fatal(err)
	}
	layer, err := io.ReadAll(plain)
	if err != nil || digest(layer) != c.RootFS.DiffIDs[0] {
		t.Fatalf("the layer is %s, the configuration says %v (%v)", digest(layer), c.RootFS.DiffIDs, err)
	}
	root := t.TempDir()
	unpack(t, root, layer)
	if os.Geteuid() != 0 {
		t.Skip("only root can change the root directory")
	}
	node := exec.CommandContext(t.Context(), c.Config.Entrypoint[0], append(c.Config.Cmd, "--fresh")...)
	// A mounted file overrides the image's defaults, which stay for the keys that it does not have.
	if err := os.WriteFile(filepath.Join(root, "etc/mounted.toml"), []byte(`tcp.address = "127.0.0.1:0"`), 0o644); err != nil {
		t.Fatal(err)
	}
	node.Dir, node.Env = c.Config.WorkingDir, append(c.Config.Env,
		"IGGY_CONFIG_PATH=/etc/mounted.toml", "IGGY_HTTP_ENABLED=false", "IGGY_QUIC_ENABLED=false", "IGGY_WEBSOCKET_ENABLED=false")
	node.SysProcAttr = &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: user + 1, Gid: 0}}
	said, err := node.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	for buffer := make([]byte, 4096); !strings.Contains(log.String(), "node started"); {
		n, err := said.Read(buffer)
		if log.Write(buffer[:n]); err != nil {
			t.Fatalf("the node did not start: %v\n%s", node.Wait(), log.String())
		}
	}
	if err := node.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(&log, said)
	if err := node.Wait(); err != nil {
		t.Errorf("%v\n%s", err, log.String())
	}
	if !strings.Contains(log.String(), " tcp=127.0.0.1:") || !strings.Contains(log.String(), " path=/data ") {
		t.Errorf("want the address of the mounted file and the path of the image:\n%s", log.String())
	}
}

func unpack(t *testing.T, root string, layer []byte) {
	t.Helper()
	for r := tar.NewReader(bytes.NewReader(layer)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Join(root, h.Name)
		if h.Typeflag == tar.TypeDir {
			err = errors.Join(os.Mkdir(name, 0o700), os.Chmod(name, fs.FileMode(h.Mode&0o777))) // whatever the umask
		} else if h.Typeflag == tar.TypeSymlink {
			err = os.Symlink(h.Linkname, name)
		} else {
			var data []byte
			if data, err = io.ReadAll(r); err == nil {
				err = os.WriteFile(name, data, fs.FileMode(h.Mode))
			}
		}
		if err == nil && os.Geteuid() == 0 {
			err = os.Lchown(name, h.Uid, h.Gid)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
