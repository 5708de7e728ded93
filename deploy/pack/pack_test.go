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
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/whippetmq/whippet/internal/cli"
)

// testBuild has programs for two platforms. Each contains one library.
func testBuild(t *testing.T) build {
	return build{
		version: "1.2.3", time: time.Unix(1_700_000_000, 0), out: t.TempDir(),
		modules: func([]byte) ([]string, error) { return []string{"example.com/lib"}, nil },
		programs: fstest.MapFS{
			"linux/arm64/whippet":                             {Data: []byte("program")},
			"linux/arm64/licenses/example.com/lib/LICENSE":    {Data: []byte("terms for Linux")},
			"windows/amd64/whippet.exe":                       {Data: []byte("two")},
			"windows/amd64/licenses/example.com/lib/a/NOTICE": {Data: []byte("terms for Windows")},
		},
	}
}

func TestLibraryWithoutNoticeFailsTheBuild(t *testing.T) {
	t.Chdir("../..")
	b := testBuild(t)
	b.modules = func([]byte) ([]string, error) { return []string{"example.com/lib", "example.com/li"}, nil }
	platforms := []string{"linux/arm64"}
	for _, err := range []error{b.archives(platforms), b.image(platforms, nil)} {
		if err == nil || !strings.Contains(err.Error(), "no license for example.com/li") {
			t.Errorf("got %v", err)
		}
	}
}

// TestArchives: the same programs give the same archives, and the list of checksums is true.
func TestArchives(t *testing.T) {
	t.Chdir("../..")
	var sums [2]string
	for i := range sums {
		b := testBuild(t)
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
		"LICENSE", "README.md", "THIRD_PARTY_NOTICES", "alerts.yaml", "completion.bash", "completion.elvish", "completion.fish",
		"completion.powershell", "completion.zsh", "dashboard.json", "whippet.1", "whippet.exe", "whippet.service",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the archive has %v, not %v", got, want)
	}
	readme, err := fs.ReadFile(r, r.File[0].Name+"README.md")
	if err != nil {
		t.Fatal(err)
	}
	checkReadme(t, string(readme), got)
	notices, err := fs.ReadFile(r, r.File[0].Name+noticesName)
	if err != nil || !bytes.Contains(notices, []byte("example.com/lib/a/NOTICE")) || !bytes.Contains(notices, []byte("terms for Windows")) {
		t.Errorf("the notices are %q (%v)", notices, err)
	}
}

// checkReadme checks that the README describes the files of the archive, and needs nothing else.
func checkReadme(t *testing.T, readme string, files []string) {
	t.Helper()
	for _, name := range files {
		if name != "README.md" && !strings.Contains(readme, "`"+name+"`") {
			t.Errorf("the README does not describe %s", name)
		}
	}
	if found := regexp.MustCompile(`\]\(|(?m:^(go|make) )`).FindString(readme); found != "" {
		t.Errorf("the README has %q, but the archive has no pages and no source", found)
	}
	for _, m := range regexp.MustCompile(`\./whippet ([^#\n]+)`).FindAllStringSubmatch(readme, -1) {
		if _, _, err := cli.Parse(strings.Fields(m[1])); err != nil {
			t.Errorf("%s: %v", m[0], err)
		}
	}
}

// TestImage reads the layout as a registry would, and checks that the archive for Docker has the same image. test/deploy/containers runs
// it.
func TestImage(t *testing.T) {
	const target = "linux/arm64"
	t.Chdir("../..")
	b := testBuild(t)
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
	if got := untar(t, layer)[strings.TrimPrefix(c.Config.Entrypoint[0], "/")]; string(got) != "program" {
		t.Errorf("the entrypoint contains %q", got)
	}
	for name, want := range map[string]string{"LICENSE": "License", noticesName: "terms for Linux"} {
		if got := untar(t, layer)["licenses/"+name]; !bytes.Contains(got, []byte(want)) {
			t.Errorf("%s contains %.100q", name, got)
		}
	}

	if err := b.dockerArchive(target, []byte("authorities")); err != nil {
		t.Fatal(err)
	}
	archive, err := os.ReadFile(filepath.Join(b.out, "docker-image.tar"))
	if err != nil {
		t.Fatal(err)
	}
	files := untar(t, archive)
	var images []dockerManifest
	if err := json.Unmarshal(files["manifest.json"], &images); err != nil {
		t.Fatal(err)
	}
	if got := images[0]; digest(files[got.Config]) != m.Config.Digest || digest(files[got.Layers[0]]) != m.Layers[0].Digest ||
		!slices.Equal(got.RepoTags, []string{"whippet:1.2.3", "whippet:latest"}) {
		t.Errorf("the archive has %+v, the layout %+v", got, m)
	}
}

func untar(t *testing.T, archive []byte) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err == nil {
			files[h.Name], err = io.ReadAll(r)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
