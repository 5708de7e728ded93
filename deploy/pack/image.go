package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// user runs the node in the image; the chart's volumes belong to the same number.
const user = 65532

// The image's defaults are in a file, because variables would override a mounted configuration file. The file is not in /etc/whippet, which
// users mount over. The operator publishes the ports that must be reachable.
const (
	defaultsFile = "etc/whippet-defaults.toml"
	defaults     = `container_image = true
path = "/data"
tcp.address = "0.0.0.0:8090"
http.address = "0.0.0.0:3000"
http.web_ui = true
quic.address = "0.0.0.0:8080"
websocket.address = "0.0.0.0:8092"
`
)

// The documents of the OCI image specification, as far as they are used here.
type (
	descriptor struct {
		MediaType   string            `json:"mediaType"`
		Digest      string            `json:"digest"`
		Size        int               `json:"size"`
		Platform    *platform         `json:"platform,omitempty"`
		Annotations map[string]string `json:"annotations,omitempty"`
	}
	platform struct {
		Architecture string `json:"architecture"`
		OS           string `json:"os"`
	}
	manifest struct {
		SchemaVersion int          `json:"schemaVersion"`
		MediaType     string       `json:"mediaType"`
		Config        descriptor   `json:"config"`
		Layers        []descriptor `json:"layers"`
	}
	index struct {
		SchemaVersion int          `json:"schemaVersion"`
		MediaType     string       `json:"mediaType"`
		Manifests     []descriptor `json:"manifests"`
	}
	healthcheck struct { // Docker's extension
		Test                                          []string
		Interval, Timeout, StartPeriod, StartInterval time.Duration
		Retries                                       int
	}
	config struct {
		platform
		Created time.Time `json:"created"`
		Config  struct {
			User         string
			Env          []string
			Entrypoint   []string
			Cmd          []string
			WorkingDir   string
			ExposedPorts map[string]struct{}
			Volumes      map[string]struct{}
			Labels       map[string]string
			Healthcheck  healthcheck
		} `json:"config"`
		RootFS struct {
			Type    string   `json:"type"`
			DiffIDs []string `json:"diff_ids"`
		} `json:"rootfs"`
	}
)

const (
	indexType    = "application/vnd.oci.image.index.v1+json"
	manifestType = "application/vnd.oci.image.manifest.v1+json"
	configType   = "application/vnd.oci.image.config.v1+json"
	layerType    = "application/vnd.oci.image.layer.v1.tar+gzip"
)

// image writes one image for all platforms as an OCI layout.
func (b *build) image(platforms []string, authorities []byte) error {
	dir := filepath.Join(b.out, "image")
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	all := index{SchemaVersion: 2, MediaType: indexType}
	for _, p := range platforms {
		m, err := b.manifest(dir, p, authorities)
		if err != nil {
			return fmt.Errorf("image for %s: %w", p, err)
		}
		all.Manifests = append(all.Manifests, m)
	}
	d, err := document(dir, indexType, all)
	if err != nil {
		return err
	}
	d.Annotations = map[string]string{"org.opencontainers.image.ref.name": b.version}
	top, err := json.Marshal(index{SchemaVersion: 2, MediaType: indexType, Manifests: []descriptor{d}})
	if err != nil {
		return err
	}
	if err := write(filepath.Join(dir, "index.json"), top); err != nil {
		return err
	}
	return write(filepath.Join(dir, "oci-layout"), []byte(`{"imageLayoutVersion":"1.0.0"}`))
}

func (b *build) manifest(dir, target string, authorities []byte) (descriptor, error) {
	program, err := fs.ReadFile(b.programs, target+"/whippet")
	if err != nil {
		return descriptor{}, err
	}
	license, err := os.ReadFile("LICENSE")
	if err != nil {
		return descriptor{}, err
	}
	notices, err := b.notices(target, program)
	if err != nil {
		return descriptor{}, err
	}
	plain, err := tarred([]file{
		{name: "data/", mode: 0o770, owner: user}, // OpenShift runs a container as any user in group 0
		{name: "etc/", mode: 0o755},
		{name: "etc/passwd", mode: 0o644, data: fmt.Appendf(nil, "whippet:x:%d:%d::/data:/sbin/nologin\n", user, user)},
		{name: "etc/ssl/", mode: 0o755},
		{name: "etc/ssl/certs/", mode: 0o755},
		{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, data: authorities},
		{name: defaultsFile, mode: 0o644, data: []byte(defaults)},
		{name: "licenses/", mode: 0o755},
		{name: "licenses/LICENSE", mode: 0o644, data: license},
		{name: "licenses/" + noticesName, mode: 0o644, data: notices},
		{name: "tmp/", mode: 0o1777},
		{name: "usr/", mode: 0o755},
		{name: "usr/bin/", mode: 0o755},
		{name: "usr/bin/whippet", mode: 0o777, link: "/whippet"},
		{name: "whippet", mode: 0o755, data: program},
	}, b.time)
	if err != nil {
		return descriptor{}, err
	}
	packed, err := gzipped(plain)
	if err != nil {
		return descriptor{}, err
	}
	layer, err := blob(dir, layerType, packed)
	if err != nil {
		return descriptor{}, err
	}
	system, architecture, _ := strings.Cut(target, "/")
	c := config{platform: platform{Architecture: architecture, OS: system}, Created: b.time}
	c.Config.User = fmt.Sprintf("%d:%d", user, user)
	// A user's variable with either prefix overrides one with IGGY_.
	c.Config.Env = []string{"IGGY_DEFAULTS_PATH=/" + defaultsFile, "WHIPPET_RUN_DIR=/dev/shm"}
	c.Config.Healthcheck = healthcheck{
		Test: []string{"CMD", "/whippet", "server", "--health-check"}, Interval: 5 * time.Second, Timeout: 5 * time.Second,
		StartPeriod: 5 * time.Minute, StartInterval: 500 * time.Millisecond, Retries: 6,
	}
	c.Config.Entrypoint, c.Config.Cmd, c.Config.WorkingDir = []string{"/whippet"}, []string{"server"}, "/data"
	c.Config.ExposedPorts = map[string]struct{}{"3000/tcp": {}, "8080/udp": {}, "8090/tcp": {}, "8092/tcp": {}, "9092/tcp": {}}
	c.Config.Volumes = map[string]struct{}{"/data": {}}
	c.Config.Labels = map[string]string{"org.opencontainers.image.title": "whippet", "org.opencontainers.image.version": b.version}
	c.RootFS.Type, c.RootFS.DiffIDs = "layers", []string{digest(plain)}
	about, err := document(dir, configType, c)
	if err != nil {
		return descriptor{}, err
	}
	d, err := document(dir, manifestType, manifest{SchemaVersion: 2, MediaType: manifestType, Config: about, Layers: []descriptor{layer}})
	d.Platform = &c.platform
	return d, err
}

func document(dir, mediaType string, v any) (descriptor, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return descriptor{}, err
	}
	return blob(dir, mediaType, data)
}

// blob keeps data under its digest.
func blob(dir, mediaType string, data []byte) (descriptor, error) {
	d := descriptor{MediaType: mediaType, Digest: digest(data), Size: len(data)}
	return d, write(filepath.Join(dir, "blobs", strings.Replace(d.Digest, ":", "/", 1)), data)
}

func digest(data []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(data)) }
