package wire

// Version is a packed protocol version: major << 20 | minor << 10 | patch.
type Version uint32

// The protocol version of this package, and the lowest client version that a server of this version accepts, which is the same with patch
// 0.
const (
	CurrentVersion Version = 11 << 10 // 0.11.0
	MinVersion     Version = CurrentVersion &^ 0x3ff
)

// PackVersion packs the three numbers, each below 1024.
func PackVersion(major, minor, patch uint32) Version {
	return Version(major&0x3ff<<20 | minor&0x3ff<<10 | patch&0x3ff)
}

// Major is the first number.
func (v Version) Major() uint32 { return uint32(v) >> 20 }

// Minor is the second number.
func (v Version) Minor() uint32 { return uint32(v) >> 10 & 0x3ff }

// Patch is the third number.
func (v Version) Patch() uint32 { return uint32(v) & 0x3ff }

// String returns "major.minor.patch".
func (v Version) String() string {
	return utoa(uint64(v.Major())) + "." + utoa(uint64(v.Minor())) + "." + utoa(uint64(v.Patch()))
}

// Accepts reports whether a server of version v accepts a client of the given version.
func (v Version) Accepts(client Version) bool {
	return client >= v&^0x3ff && client>>10 <= v>>10
}

// Semver is the number that the stats reply carries for a server's version:
// major*1,000,000 + minor*1,000 + patch.
func (v Version) Semver() uint32 {
	return v.Major()*1_000_000 + v.Minor()*1_000 + v.Patch()
}

// ClientVersion is the block at the start of both login bodies.
type ClientVersion struct {
	Protocol   Version
	SDKName    string // 1..255 bytes, for example "go-sdk"
	SDKVersion string // 1..255 bytes
}

// Append encodes the block.
func (v ClientVersion) Append(dst []byte) []byte { return v.layout(encoder(dst)).out }

// Decode reads the block from the start of a login body, so that a server can
// check it before anything else.
func (v *ClientVersion) Decode(src []byte) error { return v.layout(decoder(v, src)).err() }

func (v *ClientVersion) layout(c *coder) *coder {
	return c.u32(&v.Protocol).name(&v.SDKName, "sdk name").name(&v.SDKVersion, "sdk version")
}
