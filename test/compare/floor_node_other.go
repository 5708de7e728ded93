//go:build !linux

package main

import (
	"context"
	"errors"
)

func runFloorNode(context.Context, []string) error { return errors.New("the floor needs Linux") }
