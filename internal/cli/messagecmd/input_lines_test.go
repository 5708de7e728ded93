package messagecmd

import (
	"slices"
	"testing"
)

func TestBackslashesInHeaders(t *testing.T) {
	t.Parallel()
	for spec, want := range map[string][]string{
		`path:string:D:\logs\app`: {`path:string:D:\logs\app`},
		`a=\\server\share,b=\d+\`: {`a=\\server\share`, `b=\d+\`},
		`a=x\,y,b=D:\\logs\\,c=1`: {`a=x,y`, `b=D:\logs\`, `c=1`},
		`a=C:\x\,y`:               {`a=C:\x,y`},
	} {
		if got := splitHeaders(spec); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", spec, got, want)
		}
	}
}
