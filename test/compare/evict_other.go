//go:build !linux

package main

import "errors"

func evictFiles(string) error { return errors.ErrUnsupported }
