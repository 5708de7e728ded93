package config

import (
	"bytes"
	"cmp"
	"context"
	_ "embed" // the defaults
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/base/units"
)

//go:embed defaults.toml
var defaultsTOML []byte

// DefaultFile is read from the working directory when no file is named.
const DefaultFile = "whippet.toml"

// Options of Load: what the command line gave, and where to look.
type Options struct {
	// File is --config; it wins over WHIPPET_CONFIG_PATH and must exist.
	File string
	// Data is --data; it wins over path.
	Data string
	// ReplicaID is --replica-id; nil = not given.
	ReplicaID *int
	// Join, Name and Zone are --join, --name and --zone; they win over cluster.join, node.name and node.zone.
	Join       []string
	Name, Zone string
	// Fresh is --fresh.
	Fresh bool
	// DefaultRoot is --with-default-root-credentials.
	DefaultRoot bool
	// ResetRoot is --reset-root-password.
	ResetRoot bool
	// Dir is the working directory for DefaultFile, relative files and .env; empty = the process's.
	Dir string
	// Environ is the environment as NAME=value; nil = the process's.
	Environ []string
}

// Note is something to log once the log is set up.
type Note struct {
	Level slog.Level
	Text  string
	Args  []any
}

// Report is what Load wants logged.
type Report struct{ Notes []Note }

func (r *Report) note(l slog.Level, text string, args ...any) {
	r.Notes = append(r.Notes, Note{l, text, args})
}

// Log writes the notes.
func (r *Report) Log(log *slog.Logger) {
	for _, n := range r.Notes {
		log.Log(context.Background(), n.Level, n.Text, n.Args...)
	}
}

// Problem is one key that cannot be used as given.
type Problem struct {
	// Key is the dotted path, or the variable when it is no key.
	Key string
	// Given is the value, masked when secret.
	Given string
	// Takes says what the key takes, or what to do.
	Takes string
	// Where is the file and line or the variable.
	Where string

	from []string // other keys whose values it follows from
}

// Error names the key, what was given, and what it takes.
func (p *Problem) Error() string {
	var b strings.Builder
	b.WriteString(p.Key)
	if p.Where != "" {
		b.WriteString(" (" + p.Where + ")")
	}
	b.WriteString(": ")
	if p.Given != "" {
		b.WriteString("got " + p.Given + ", ")
	}
	b.WriteString(p.Takes)
	return b.String()
}

// Default is the configuration of a node that was given nothing.
func Default() *Config {
	c, _, err := Load(Options{Environ: []string{}, Dir: os.DevNull})
	if err != nil {
		// The embedded text is part of the program; its test keeps it sound.
		panic(fmt.Errorf("config: broken defaults: %w", err))
	}
	return c
}

// Load builds and checks the configuration. The error joins every problem found.
func Load(o Options) (*Config, *Report, error) { return newLoader(o).load() }

func newLoader(o Options) *loader {
	l := &loader{o: o, rep: &Report{}, keys: map[string]key{}, origins: map[string]Origin{}, spelled: map[string]string{}}
	for _, k := range table() {
		l.order = append(l.order, k)
		l.keys[k.path] = k
	}
	return l
}

func (l *loader) load() (*Config, *Report, error) {
	if err := l.layer(defaultsTOML, "", "default"); err != nil {
		return nil, nil, err
	}
	l.defaults = l.merged
	env, err := l.environ()
	if err != nil {
		return nil, nil, err
	}
	defaultDir, err := l.loadSiteDefaults(env)
	if err != nil {
		return nil, nil, err
	}
	if l.up == nil {
		if err := l.file(env); err != nil {
			return nil, nil, err
		}
	}
	l.variables(env)
	l.reportMisnamed()
	l.flags()
	if l.up == nil {
		l.applyKafkaVariables(env)
	} else {
		l.applyUp(env)
	}
	c := l.build()
	l.applyOTel(c)
	l.checkAbandonedData(c, defaultDir)
	if l.image {
		mounts, _ := os.ReadFile("/proc/self/mounts") // without it there is no check
		l.checkVolume(c, defaultDir, string(mounts))
	}
	l.values = len(l.problems)
	c.Root = rootFrom(env, l.o.DefaultRoot, l.rep)
	c.Root.Reset = l.o.ResetRoot
	c.check(l)
	if len(l.problems) > 0 {
		slices.SortStableFunc(l.problems, func(a, b *Problem) int { return cmp.Compare(a.Key, b.Key) })
		errs := make([]error, len(l.problems))
		for i, p := range l.problems {
			errs[i] = p
		}
		return nil, l.rep, errors.Join(errs...)
	}
	if l.image {
		l.adviseInImage(c)
	}
	return c, l.rep, nil
}

type loader struct {
	o        Options
	rep      *Report
	order    []key
	keys     map[string]key
	origins  map[string]Origin
	merged   map[string]any // the values of all layers so far, by the dotted path of their key or array of tables
	problems []*Problem
	values   int               // the first so many problems are of single values, the rest of how values relate
	defaults map[string]any    // merged, after the built-in layer
	spelled  map[string]string // the names of variables as they were given, by those with Iggy's prefix
	otel     map[string]string // OpenTelemetry's standard variables
	inert    []string          // paths of values that have no effect

	environment    map[string]string // all variables that are set, including those of .env
	dotenv         string            // the name of that file
	empty          []string          // the variables that are present without a value
	inDotenv       map[string]int    // the line of each variable that comes from it
	up             *UpOptions        // nil unless the command is "whippet up"
	hasFile        bool              // a configuration file was named or found
	image          bool
	kafkaVariables bool
}

func (l *loader) problem(p *Problem) { l.problems = append(l.problems, p) }

// merge applies one layer, whose values are indexed by dotted path.
func (l *loader) merge(layer map[string]any) { l.merged = overlay(l.merged, layer) }

// overlay returns base with the values of top. Tables are merged; any other value, also an array, replaces the old one. It modifies
// neither argument, so layers can share values.
func overlay(base, top map[string]any) map[string]any {
	out := make(map[string]any, len(base))
	maps.Copy(out, base)
	for name, value := range top {
		old, wasTable := out[name].(map[string]any)
		if table, isTable := value.(map[string]any); isTable && wasTable {
			value = overlay(old, table)
		}
		out[name] = value
	}
	return out
}

// put sets a dotted path in a nested map.
func put(m map[string]any, path string, v any) {
	parts := strings.Split(path, ".")
	for _, p := range parts[:len(parts)-1] {
		next, ok := m[p].(map[string]any)
		if !ok {
			next = map[string]any{}
			m[p] = next
		}
		m = next
	}
	m[parts[len(parts)-1]] = v
}

func (l *loader) file(env map[string]string) error {
	name, must := l.o.File, true
	if name == "" {
		name, must = env["IGGY_CONFIG_PATH"], false
	}
	implicit := name == ""
	if implicit {
		name = DefaultFile
	}
	full := name
	if !filepath.IsAbs(full) {
		full = filepath.Join(l.o.Dir, full)
	}
	text, err := textfile.Read(full)
	l.hasFile = err == nil || !implicit
	switch _, unreadable := errors.AsType[*fs.PathError](err); {
	case err == nil:
		l.rep.note(slog.LevelInfo, "configuration file loaded", "file", full)
		return l.layer(text, name, "file")
	case implicit && (errors.Is(err, fs.ErrNotExist) || l.o.Dir == os.DevNull):
		return nil
	case implicit && unreadable:
		dir, _ := filepath.Abs(l.o.Dir)
		remedy := "give the node's user access to it, or name another file with --config"
		if l.image && errors.Is(err, fs.ErrPermission) {
			remedy = VolumeRemedy()
		}
		return fmt.Errorf("read the working directory %s: %w: %s", dir, err, remedy)
	case !must && errors.Is(err, fs.ErrNotExist):
		l.rep.note(slog.LevelWarn, "configuration file of "+l.spelled["IGGY_CONFIG_PATH"]+" not found, using the defaults", "file", full)
		return nil
	case must:
		return fmt.Errorf("--config: %w", err)
	default:
		return fmt.Errorf("%s: %w", l.spelled["IGGY_CONFIG_PATH"], err)
	}
}

// layer reads one TOML text over what is there.
func (l *loader) layer(text []byte, name, source string) error {
	var raw map[string]any
	if err := toml.Unmarshal(text, &raw); err != nil {
		return syntaxError(name, text, err)
	}
	if !l.hasFile && raw[imageKey] == true {
		l.image = true
		delete(raw, imageKey)
	}
	lines, err := lineNumbers(text)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	where := func(path string) string {
		if name == "" {
			return ""
		}
		for p := path; p != ""; {
			if n, ok := lines[p]; ok {
				return name + ":" + strconv.Itoa(n)
			}
			i := strings.LastIndexByte(p, '.')
			if i < 0 {
				break
			}
			p = p[:i]
		}
		return name
	}
	canon := map[string]any{}
	l.walk("", raw, where, func(path string, v any) {
		canon[path] = v
		l.origins[path] = Origin{Source: source, Where: where(path)}
	})
	for path := range lines {
		if inTables(path) {
			l.origins[path] = Origin{Source: source, Where: where(path)}
		}
	}
	l.merge(canon)
	return nil
}

// inTables reports whether a path lies in an array of tables.
func inTables(path string) bool {
	for t := range tables {
		if strings.HasPrefix(path, t+".") {
			return true
		}
	}
	return false
}

// where is where a key was set, or what it is a part of.
func (l *loader) where(key string) string {
	for {
		if o, ok := l.origins[key]; ok {
			return o.Where
		}
		i := strings.LastIndexByte(key, '.')
		if i < 0 {
			return ""
		}
		key = key[:i]
	}
}

// walk visits the known keys of a nested map under their present names and
// reports the rest.
func (l *loader) walk(prefix string, m map[string]any, where func(string) string, known func(string, any)) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		path, v := name, m[name]
		if prefix != "" {
			path = prefix + "." + name
		}
		if table, ok := v.(map[string]any); ok && path == joinKey {
			l.takeJoinTable(table, where)
			continue
		}
		if present, ok := l.present(path); ok {
			known(present, v)
			continue
		}
		if t, ok := tables[path]; ok {
			if list := asTables(v); list != nil {
				l.unknownFields(path, t, list, where)
				known(path, list)
			} else {
				l.problem(&Problem{Key: path, Given: show(v), Takes: "expected an array of tables, [[" + path + "]]", Where: where(path)})
			}
			continue
		}
		if hint, ok := removed[path]; ok {
			l.problem(&Problem{Key: path, Takes: "is no longer supported: " + hint, Where: where(path)})
			continue
		}
		if values, ok := inertValues(path); ok {
			l.useless(path, v, where(path), values...)
			continue
		}
		if sub, ok := v.(map[string]any); ok {
			l.walk(path, sub, where, known)
			continue
		}
		l.unknownKey(path, where(path), nearest(path, l.names(), 1))
	}
}

// present maps a known path, old or new, to its present name.
func (l *loader) present(path string) (string, bool) {
	if _, ok := l.keys[path]; ok {
		return path, true
	}
	for _, k := range l.order {
		if slices.Contains(k.old, path) {
			return k.path, true
		}
	}
	return "", false
}

func (l *loader) names() []string {
	names := slices.Collect(maps.Keys(l.keys))
	for t := range tables {
		names = append(names, t)
	}
	slices.Sort(names)
	return names
}

// asTables accepts an array of tables, or an empty array.
func asTables(v any) []any {
	list, ok := v.([]any)
	if !ok {
		return nil
	}
	out := make([]any, 0, len(list))
	for _, e := range list {
		if _, ok := e.(map[string]any); !ok {
			return nil
		}
		out = append(out, e)
	}
	return out
}

func (l *loader) unknownFields(path string, fields []string, list []any, where func(string) string) {
	for i, e := range list {
		for _, f := range flatFields("", e.(map[string]any)) {
			if !slices.Contains(fields, f.schema) {
				at := path + "." + strconv.Itoa(i) + "." + f.path
				l.unknownKey(at, where(at), nearest(f.schema, fields, 1))
			}
		}
	}
}

type fieldPath struct{ path, schema string }

// flatFields lists the leaves of a table; the schema form has no indexes.
func flatFields(prefix string, m map[string]any) []fieldPath {
	var out []fieldPath
	for _, name := range slices.Sorted(maps.Keys(m)) {
		p := name
		if prefix != "" {
			p = prefix + "." + name
		}
		switch v := m[name].(type) {
		case map[string]any:
			out = append(out, flatFields(p, v)...)
		case []any:
			if len(v) == 0 {
				continue
			}
			for i, e := range v {
				if sub, ok := e.(map[string]any); ok {
					for _, f := range flatFields("", sub) {
						out = append(out, fieldPath{p + "." + strconv.Itoa(i) + "." + f.path, p + "." + f.schema})
					}
				} else {
					out = append(out, fieldPath{p, p})
				}
			}
		default:
			out = append(out, fieldPath{p, p})
		}
	}
	return out
}

// lineNumbers of every key and table of a TOML text, by dotted path; elements
// of arrays of tables carry their index.
func lineNumbers(text []byte) (map[string]int, error) {
	lines := map[string]int{}
	counts := map[string]int{}
	var p unstable.Parser
	p.Reset(text)
	prefix := ""
	line, counted := 1, uint32(0) // the parser would count from the start of the text for each key
	for p.NextExpression() {
		e := p.Expression()
		var parts []string
		for it := e.Key(); it.Next(); {
			n := it.Node()
			parts = append(parts, string(n.Data))
			line += bytes.Count(text[counted:n.Raw.Offset], []byte{'\n'})
			counted = n.Raw.Offset
		}
		path := strings.Join(parts, ".")
		switch e.Kind {
		case unstable.Table:
			prefix = indexed(path, counts)
			lines[prefix] = line
		case unstable.ArrayTable:
			counts[path]++
			prefix = indexed(path, counts)
			lines[prefix] = line
			lines[path] = cmp.Or(lines[path], line)
		case unstable.KeyValue:
			if prefix != "" {
				path = prefix + "." + path
			}
			lines[path] = line
		}
	}
	return lines, p.Error()
}

// indexed inserts the index of the newest element behind each array of tables.
func indexed(path string, counts map[string]int) string {
	parts := strings.Split(path, ".")
	var out []string
	for i, part := range parts {
		out = append(out, part)
		if n := counts[strings.Join(parts[:i+1], ".")]; n > 0 {
			out = append(out, strconv.Itoa(n-1))
		}
	}
	return strings.Join(out, ".")
}

func (l *loader) flags() {
	if l.o.Data != "" {
		l.merge(map[string]any{"path": l.o.Data})
		l.origins["path"] = Origin{Source: "flag", Where: "--data"}
	}
	set := func(table, key string, value any) {
		l.merge(map[string]any{table + "." + key: value})
		l.origins[table+"."+key] = Origin{Source: "flag", Where: "--" + key}
	}
	if len(l.o.Join) > 0 {
		var seeds []any
		for _, seed := range units.SplitList(strings.Join(l.o.Join, ",")) {
			seeds = append(seeds, seed)
		}
		if len(seeds) == 0 {
			seeds = []any{""} // refused later: without a seed the node would start on its own
		}
		set("cluster", "join", seeds)
	}
	if l.o.Name != "" {
		set("node", "name", l.o.Name)
	}
	if l.o.Zone != "" {
		set("node", "zone", l.o.Zone)
	}
}

// build converts the merged values.
func (l *loader) build() *Config {
	c := &Config{ReplicaID: -1, Fresh: l.o.Fresh, origins: l.origins, image: l.image, up: l.up != nil, kafkaVariables: l.kafkaVariables}
	if l.o.ReplicaID != nil {
		c.ReplicaID = *l.o.ReplicaID
		if c.ReplicaID < 0 || c.ReplicaID > 254 {
			l.problem(&Problem{Key: "--replica-id", Given: strconv.Itoa(c.ReplicaID), Takes: "expected a number from 0 to 254"})
		}
	}
	for _, k := range l.order {
		v := l.merged[k.path]
		if v == nil {
			continue
		}
		if k.idle && l.origins[k.path].Source != "default" {
			l.useless(k.path, v, l.origins[k.path].Where, fmt.Sprint(l.defaults[k.path]))
		}
		if err := l.assign(c, k, v); err != nil {
			given := show(v)
			if k.secret {
				given = mask
			}
			l.problem(&Problem{Key: k.path, Given: given, Takes: "expected " + k.takes + addressRemedy(k.path, v), Where: l.origins[k.path].Where})
		}
	}
	c.Cluster.Nodes = l.nodes()
	c.HTTP.JWT.TrustedIssuers = l.issuers()
	c.Kafka.Listeners = l.kafkaListeners(c.Kafka.TLS.Enabled)
	l.applyOrdinal(c)
	c.applyJoinDefaults()
	if len(l.inert) > 0 {
		slices.Sort(l.inert)
		l.rep.note(slog.LevelWarn, "configuration keys have no effect: they do not apply to Whippet",
			"keys", strings.Join(slices.Compact(l.inert), ", "))
	}
	return c
}

// show renders a given value for a message.
func show(v any) string {
	switch x := v.(type) {
	case string:
		return strconv.Quote(x)
	case map[string]any:
		return "a table"
	case []any:
		return "an array"
	}
	return fmt.Sprint(v)
}
