package tier

import (
	"strings"
	"testing"
)

func TestName(t *testing.T) {
	const text = "data/0000000000a00003/12-1/00000000000000000080-00000000000000000090-ffffffffffffff0b"
	want := Name{Group: 10<<20 | 3, Generation: 12, Epoch: 1, Base: 80, Next: 90, Sum: 0xffffffffffffff0b}
	if got, ok := ParseName(text); !ok || got != want || want.String() != text {
		t.Errorf("parsed %#v, %v; formatted %s", got, ok, want)
	}
	for _, other := range []string{
		"", "data/", "claims/1", text + ".bak", text + "/x", text[:len(text)-1], "x/" + text, strings.Replace(text, "a0", "A0", 1),
		strings.Replace(text, "12-1", "012-1", 1), strings.Replace(text, "12-1", "12-4294967296", 1),
	} {
		if _, ok := ParseName(other); ok {
			t.Errorf("%q is accepted", other)
		}
	}
}

func TestDead(t *testing.T) {
	floor := Floor{Generation: 5, Epoch: 2, Start: 100}
	for name, want := range map[Name]bool{
		{Generation: 5, Epoch: 2, Base: 90, Next: 100}:  true,
		{Generation: 5, Epoch: 2, Base: 90, Next: 101}:  false,
		{Generation: 5, Epoch: 1, Base: 200, Next: 300}: true,
		{Generation: 4, Epoch: 9, Base: 200, Next: 300}: true,
		{Generation: 5, Epoch: 3, Next: 10}:             false,
		{Generation: 6, Next: 10}:                       false, // a purge has restarted the offsets
	} {
		if floor.Dead(name) != want || !DeletedFloor().Dead(name) || (Floor{}).Dead(name) {
			t.Errorf("%s: want dead = %v", name, want)
		}
	}
}
