// Command pack makes of built programs what is released: archives with a list of checksums, and a container image. The same programs give
// the same bytes. The Makefile calls it (make release, make image, make docker-image).
package main

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"time"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "pack:", err)
		os.Exit(1)
	}
}

func run() error {
	version := flag.String("version", "dev", "version of the programs")
	seconds := flag.Int64("time", 0, "time of all files, in seconds since 1970")
	programs := flag.String("programs", "dist/programs", "where they are, as OS/ARCHITECTURE/whippet, beside the directory licenses")
	out := flag.String("out", "dist", "where the result goes")
	certificates := flag.String("certificates", "/etc/ssl/certs/ca-certificates.crt", "authorities that the image trusts, PEM")
	flag.Parse()
	b := build{version: *version, time: time.Unix(*seconds, 0).UTC(), programs: os.DirFS(*programs), modules: modulesOf, out: *out}
	platforms := flag.Args()[min(1, flag.NArg()):]
	for _, p := range platforms {
		if strings.Count(p, "/") != 1 {
			return fmt.Errorf("platform %q: expected OS/ARCHITECTURE", p)
		}
	}
	switch flag.Arg(0) {
	case "archives":
		return b.archives(platforms)
	case "image", "docker":
		authorities, err := os.ReadFile(*certificates)
		if err != nil {
			return fmt.Errorf("-certificates: %w", err)
		}
		if flag.Arg(0) == "image" {
			return b.image(platforms, authorities)
		}
		if len(platforms) != 1 {
			return fmt.Errorf("docker: expected one platform, got %d", len(platforms))
		}
		return b.dockerArchive(platforms[0], authorities)
	}
	return fmt.Errorf("%q: expected archives, image or docker, followed by platforms", flag.Arg(0))
}
