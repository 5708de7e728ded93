//go:build !linux

package bench

import "errors"

func dropCaches(string) error {
	return errors.New("evicting files from the page cache is supported only on Linux")
}
