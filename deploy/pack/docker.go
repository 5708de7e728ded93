package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
)

// dockerManifest is an entry of manifest.json in an archive for "docker load".
type dockerManifest struct {
	Config   string
	Layers   []string
	RepoTags []string
}

// dockerArchive writes the image of one platform for "docker load", which accepts an OCI layout only with some image stores.
func (b *build) dockerArchive(target string, authorities []byte) error {
	dir, err := os.MkdirTemp("", "whippet-image")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	read := func(d descriptor) ([]byte, error) {
		return os.ReadFile(filepath.Join(dir, "blobs", strings.Replace(d.Digest, ":", "/", 1)))
	}
	top, err := b.manifest(dir, target, authorities)
	if err != nil {
		return err
	}
	text, err := read(top)
	if err != nil {
		return err
	}
	var m manifest
	if err := json.Unmarshal(text, &m); err != nil {
		return err
	}

	var files []file
	var names []string
	for _, d := range append([]descriptor{m.Config}, m.Layers...) {
		data, err := read(d)
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(d.Digest, "sha256:")
		files, names = append(files, file{name: name, mode: 0o644, data: data}), append(names, name)
	}
	tags := []string{"whippet:" + b.version, "whippet:latest"}
	text, err = json.Marshal([]dockerManifest{{Config: names[0], Layers: names[1:], RepoTags: tags}})
	if err != nil {
		return err
	}
	archive, err := tarred(append(files, file{name: "manifest.json", mode: 0o644, data: text}), b.time)
	if err != nil {
		return err
	}
	return write(filepath.Join(b.out, "docker-image.tar"), archive)
}
