package command

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestCoarseYieldsOnlyCodesOfPackageWire(t *testing.T) {
	for _, code := range []wire.ErrorCode{
		85, 87, 89, 90, 92, 93, 94, 95, 2022, 2023, 4103, 4104, 4105, 4106, 4108, 9201, 9202, 9203, 9204, 9205, 9206, 9207, 9208,
		9220, 9221, 9222, 9223, 9224, 9225, 9226, 9227, 9240, 9241, 9242, 9243, 9244, 9245, 9246,
	} {
		if name, _ := Describe(code); name == code.Snake() {
			t.Errorf("code %d has no name", code)
		}
		if code.Known() || !Coarse(code).Known() {
			t.Errorf("code %d becomes %d", code, Coarse(code))
		}
	}
	for code := range wire.ErrorCode(15000) {
		if (code == 0 || code.Known()) && Coarse(code) != code {
			t.Errorf("code %d of package wire becomes %d", code, Coarse(code))
		}
	}
}
