package config

// Mirror configures the node's access to the sources of mirrors.
type Mirror struct {
	// ProfilesDir is relative to Path unless it is absolute; empty = the node connects to no source.
	ProfilesDir string
}

func mirrorKeys() []key {
	return []key{str("mirror.profiles_dir", "a directory, relative to path", func(c *Config) *string { return &c.Mirror.ProfilesDir })}
}
