//go:build !linux

package main

import "errors"

func runVolumeServer([]string) error { return errors.New("-slow-volume needs Linux") }
