package segment

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	logSuffix   = ".log"
	indexSuffix = ".index"
)

// segmentName is the file name of a segment without its suffix. The first
// index is part of it when the segment before has the same base offset.
func segmentName(offset, first uint64, repeated bool) string {
	if repeated {
		return fmt.Sprintf("%020d-%d", offset, first)
	}
	return fmt.Sprintf("%020d", offset)
}

func generationDir(dir string, gen uint64) string {
	return filepath.Join(dir, strconv.FormatUint(gen, 10))
}

// parseSegmentName reads the base offset and, where the name has one, the first
// index (else 0).
func parseSegmentName(name string) (offset, first uint64, ok bool) {
	name, ok = strings.CutSuffix(name, logSuffix)
	if !ok {
		return 0, 0, false
	}
	o, f, two := strings.Cut(name, "-")
	offset, err := strconv.ParseUint(o, 10, 64)
	if err != nil || len(o) != 20 {
		return 0, 0, false
	}
	if two {
		if first, err = strconv.ParseUint(f, 10, 64); err != nil || first == 0 || f[0] == '0' {
			return 0, 0, false
		}
	}
	return offset, first, true
}
