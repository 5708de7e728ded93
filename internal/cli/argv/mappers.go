package argv

import (
	"fmt"
	"reflect"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
)

// DecodeText takes an argument byte for byte. Kong's own mapper takes it through JSON, which replaces every byte that is not UTF-8 with
// U+FFFD, so an altered message would be sent and acknowledged.
func DecodeText(ctx *kong.DecodeContext, target reflect.Value) error {
	text, err := core.PopText(ctx.Scan)
	if err == nil {
		target.SetString(core.Choice(ctx.Value, text))
	}
	return err
}

// DecodeDuration reads a flag of type [time.Duration] like every other duration.
func DecodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	text, err := core.PopText(ctx.Scan)
	if err != nil {
		return err
	}
	d, err := units.ParseInterval(text)
	target.SetInt(int64(d))
	return err
}

// BoolMapper reads the value of --flag=VALUE like every other boolean.
type BoolMapper struct{}

// IsBool implements kong.BoolMapper.
func (BoolMapper) IsBool() bool { return true }

// Decode implements kong.Mapper.
func (BoolMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) (err error) {
	on := true
	if ctx.Scan.Peek().Type == kong.FlagValueToken {
		on, err = units.ParseBool(fmt.Sprint(ctx.Scan.Pop().Value))
	}
	target.SetBool(on)
	return err
}
