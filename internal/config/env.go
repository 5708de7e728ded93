package config

import (
	"cmp"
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

	"github.com/whippetmq/whippet/internal/base/textfile"
)

// Variables begin with Iggy's prefix, or with ours, which wins. From here on all have Iggy's.
const theirs, ours = "IGGY_", "WHIPPET_"

// OwnName returns the name of a variable with the prefix WHIPPET_ in place of IGGY_.
func OwnName(variable string) string { return ours + strings.TrimPrefix(variable, theirs) }

// Configures reports whether a node would take something from a variable of this name.
func Configures(variable string) bool {
	rest, own := strings.CutPrefix(variable, ours)
	if !own {
		rest, ok := strings.CutPrefix(variable, theirs)
		return ok && !slices.Contains(ofTools, rest)
	}
	name := theirs + rest
	if slices.Contains(nodeVariables, name) {
		return true
	}
	for t := range tables {
		if strings.HasPrefix(name, envName(t)+"_") {
			return true
		}
	}
	return slices.ContainsFunc(table(), func(k key) bool {
		return name == envName(k.path) || slices.ContainsFunc(k.old, func(old string) bool { return name == envName(old) })
	})
}

// fold gives the variables by their names with Iggy's prefix, and remembers how they were spelled. It sets OpenTelemetry's aside.
func (l *loader) fold(given map[string]string) map[string]string {
	l.otel = maps.Clone(given)
	maps.DeleteFunc(l.otel, func(name, _ string) bool { return !strings.HasPrefix(name, otelPrefix) })
	l.environment = given
	env := map[string]string{}
	for _, prefix := range []string{theirs, ours} {
		for name, v := range given {
			if rest, ok := strings.CutPrefix(name, prefix); ok && !slices.Contains(ofTools, rest) {
				env[theirs+rest], l.spelled[theirs+rest] = v, name
			}
		}
	}
	return env
}

// environ is the environment with the .env file under it. Empty variables count as not set.
func (l *loader) environ() (map[string]string, error) {
	list := l.o.Environ
	if list == nil {
		list = os.Environ()
	}
	env := map[string]string{}
	for _, kv := range list {
		if k, v, ok := strings.Cut(kv, "="); ok && v != "" {
			env[k] = v
		} else {
			l.empty = append(l.empty, k)
		}
	}
	name, must := cmp.Or(env[ours+"ENV_PATH"], env[theirs+"ENV_PATH"]), true
	if name == "" {
		name, must = ".env", false
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(l.o.Dir, name)
	}
	text, err := textfile.Read(name)
	switch _, unreadable := errors.AsType[*fs.PathError](err); {
	case err == nil:
	case !unreadable: // to ignore a file that is too large or not text would silently drop its settings
		return nil, err
	case !must && (errors.Is(err, fs.ErrNotExist) || l.o.Dir == os.DevNull):
		return l.fold(env), nil
	case !must:
		l.rep.note(slog.LevelWarn, ".env not readable, ignored", "error", err)
		return l.fold(env), nil
	default:
		return nil, fmt.Errorf("WHIPPET_ENV_PATH: %w", err)
	}
	l.readDotenv(name, string(text), env)
	return l.fold(env), nil
}

// variables lays the variables over the file.
func (l *loader) variables(env map[string]string) {
	byName := map[string]string{}
	secret := map[string]bool{}
	for _, k := range l.order {
		byName[envName(k.path)] = k.path
		secret[k.path] = k.secret
		for _, o := range k.old {
			byName[envName(o)] = k.path
		}
	}
	canon := map[string]any{}
	arrays := map[string][]any{}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		v, spelled := env[name], l.spelled[name]
		if slices.Contains(notConfiguration, name) ||
			slices.ContainsFunc(notConfigurationPrefixes, func(p string) bool { return strings.HasPrefix(name, p) }) {
			continue
		}
		if path, ok := byName[name]; ok {
			canon[path] = v
			l.origins[path] = Origin{Source: "variable", Where: spelled}
			shown := redact(path, v)
			if secret[path] {
				shown = mask
			}
			l.rep.note(slog.LevelInfo, "configuration overridden by an environment variable", "variable", spelled, "value", shown)
			continue
		}
		if path, ok := l.element(name, v, arrays); ok {
			l.origins[path] = Origin{Source: "variable", Where: spelled}
			l.rep.note(slog.LevelInfo, "configuration overridden by an environment variable", "variable", spelled, "value", redact(path, v))
			continue
		}
		if path, hint, ok := removedVariable(name); ok {
			l.problem(&Problem{Key: path, Takes: "is no longer supported: " + hint, Where: spelled})
			continue
		}
		if path, ok := inertVariable(name); ok {
			values, _ := inertValues(path)
			l.useless(path, v, spelled, values...)
			continue
		}
		bare := strings.TrimPrefix(name, theirs)
		if !isServiceLink(name, v) && (l.refuseRootMistake(name, env) || l.refuseSecurityMistake(bare, spelled, "")) {
			continue
		}
		args := []any{"variable", spelled}
		names := slices.Sorted(maps.Keys(byName))
		if equivalent, ok := kafkaEquivalent(bare); ok {
			args = append(args, "use", equivalent)
		} else if near := nearest(name, names, 3); len(near) > 0 {
			args = append(args, "similar", strings.ReplaceAll(strings.Join(near, ", "), theirs, strings.TrimSuffix(spelled, bare)))
		}
		l.rep.note(slog.LevelWarn, "unknown environment variable ignored", args...)
	}
	for path, list := range arrays {
		canon[path] = l.overlayTables(path, list)
	}
	l.merge(canon)
}

// overlayTables combines the elements that variables give for an array of tables with those of the file. Variables that name an element
// (its first field) define the whole array. Without a name they could not stand alone, and change fields of the file's elements.
func (l *loader) overlayTables(path string, given []any) []any {
	list, _ := l.merged[path].([]any)
	list = slices.Clone(list)
	named := func(e any) bool {
		m, _ := e.(map[string]any)
		return m[tables[path][0]] != nil
	}
	if len(list) == 0 || slices.ContainsFunc(given, named) {
		list = nil
		maps.DeleteFunc(l.origins, func(k string, o Origin) bool { return strings.HasPrefix(k, path+".") && o.Source != "variable" })
		l.origins[path] = Origin{Source: "variable", Where: OwnName(envName(path)) + "_*"}
	}
	for i, e := range given {
		if i == len(list) {
			list = append(list, map[string]any{})
		}
		fields, _ := e.(map[string]any)
		list[i] = overlay(list[i].(map[string]any), fields)
	}
	return list
}

// maxIndex bounds the index of an array element in a variable's name.
const maxIndex = 255

// element reads IGGY_<ARRAY>_<index>_<FIELD>.
func (l *loader) element(name, v string, arrays map[string][]any) (string, bool) {
	for _, path := range slices.Sorted(maps.Keys(tables)) {
		rest, ok := strings.CutPrefix(name, envName(path)+"_")
		if !ok {
			continue
		}
		i, rest, ok := cutIndex(rest)
		if !ok {
			continue
		}
		for _, f := range tables[path] {
			set := func(m map[string]any) { put(m, f, v) }
			if sub, inner, nested := nestedField(f); nested {
				after, ok := strings.CutPrefix(rest, strings.ToUpper(sub)+"_")
				if !ok {
					continue
				}
				j, after, ok := cutIndex(after)
				if !ok || after != strings.ToUpper(inner) {
					continue
				}
				set = func(m map[string]any) {
					list, _ := m[sub].([]any)
					list = grow(list, j)
					e, _ := list[j].(map[string]any)
					if e == nil {
						e = map[string]any{}
						list[j] = e
					}
					e[inner] = v
					m[sub] = list
				}
			} else if rest != strings.ToUpper(strings.ReplaceAll(f, ".", "_")) {
				continue
			}
			arrays[path] = grow(arrays[path], i)
			m, _ := arrays[path][i].(map[string]any)
			if m == nil {
				m = map[string]any{}
				arrays[path][i] = m
			}
			set(m)
			return path + "." + strconv.Itoa(i) + "." + f, true
		}
	}
	return "", false
}

func grow(list []any, i int) []any {
	for len(list) <= i {
		list = append(list, nil)
	}
	return list
}

func cutIndex(s string) (int, string, bool) {
	digits, rest, ok := strings.Cut(s, "_")
	if !ok {
		return 0, "", false
	}
	i, err := strconv.Atoi(digits)
	if err != nil || i < 0 || i > maxIndex {
		return 0, "", false
	}
	return i, rest, true
}

func removedVariable(name string) (path, hint string, ok bool) {
	for p, h := range removed {
		if envName(p) == name {
			return p, h, true
		}
	}
	return "", "", false
}

// nearest names by edit distance, at most n, none that is far off.
func nearest(s string, names []string, n int) []string {
	type cand struct {
		name string
		d    int
	}
	var cs []cand
	limit := max(2, len(s)/3)
	for _, c := range names {
		if d := distance(s, c); d <= limit {
			cs = append(cs, cand{c, d})
		}
	}
	slices.SortStableFunc(cs, func(a, b cand) int { return a.d - b.d })
	var out []string
	for _, c := range cs[:min(n, len(cs))] {
		out = append(out, c.name)
	}
	return out
}

// distance of Levenshtein, over bytes.
func distance(a, b string) int {
	if len(a) > 256 || len(b) > 256 {
		return 1 << 20
	}
	prev := make([]int, len(b)+1)
	for j := range prev {
		prev[j] = j
	}
	for i := range len(a) {
		diag := prev[0]
		prev[0] = i + 1
		for j := range len(b) {
			up := prev[j+1]
			d := diag
			if a[i] != b[j] {
				d++
			}
			prev[j+1] = min(d, up+1, prev[j]+1)
			diag = up
		}
	}
	return prev[len(b)]
}
