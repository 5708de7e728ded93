package schemas

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Request is a schema to register, look up or check under a subject. If it omits the metadata or the rule set, it inherits that of the
// latest version. If it has one of them, it may omit the text too.
type Request struct {
	Definition

	// ID and Version are absent unless they are positive.
	ID        int32  `json:"id"`
	Version   int32  `json:"version"`
	GUID      string `json:"guid"` // only an import uses it
	Subject   string `json:"-"`
	Normalize bool   `json:"-"`
}

// Register plans a new version, or returns an existing one without records.
func (s *State) Register(ctx context.Context, q Request, log Log) (Version, []Record, error) {
	importing := s.Mode(q.Subject) == Import
	if importing && q.ID > 0 {
		return s.importVersion(ctx, q, log)
	}
	c, found, err := s.findRegistered(ctx, q)
	if found != nil {
		return *found, nil, nil
	}
	if err := cmp.Or(err, s.CheckMode(q.Subject), checkMetadata(q.Metadata), checkRuleForms(q.RuleSet)); err != nil {
		return Version{}, nil, err
	}
	v := Version{Subject: q.Subject}
	v.Number, err = s.nextNumber(q.Subject)
	switch {
	case err != nil:
	case importing:
		err = Errorf(NotPermitted, "subject %q is in IMPORT mode, which needs an id", q.Subject)
	case q.ID > 0:
		err = Errorf(NotPermitted, "subject %q is not in IMPORT mode, so the registry assigns the id", q.Subject)
	case q.Version > 0 && q.Version != v.Number:
		err = Errorf(InvalidSchema, "the next version of subject %q is %d, not %d", q.Subject, v.Number, q.Version)
	default:
		v.Schema, err = s.admitSchema(ctx, q.Subject, s.numbered(c, q, v.Number), log)
	}
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return Version{}, nil, err
	}
	return v, []Record{v.record()}, nil
}

// Has reports whether a planned version has been stored. Planning its request again cannot tell, since what that inherits may have changed.
func (s *State) Has(planned Version) bool {
	v, err := s.Version(planned.Subject, planned.Number, Live)
	return err == nil && v.ID == planned.ID && v.GUID == planned.GUID
}

// findRegistered returns the schema that a request would register, and the version that makes this unnecessary, if there is one.
func (s *State) findRegistered(ctx context.Context, q Request) (*candidate, *Version, error) {
	readings, err := s.read(q)
	if err != nil {
		return nil, nil, err
	}
	c := readings[len(readings)-1]
	if s.Config(q.Subject).hasDefaults() { // a version that lacks them does not count
		readings = slices.DeleteFunc(readings, func(reading *candidate) bool { return reading.contract != c.contract })
	}
	versions := slices.DeleteFunc(s.versions(q.Subject, Live), func(v Version) bool {
		return q.ID > 0 && q.ID != v.ID || q.Version > 0 && q.Version != v.Number
	})
	found := s.match(ctx, readings, versions, certainRewrite)
	if found != nil && !s.clearsLatest(ctx, q, c, found) {
		return c, found, nil
	}
	return c, nil, cmp.Or(ctx.Err(), c.unusable())
}

// clearsLatest reports whether a request removes the metadata or the rules of the latest version with an empty object. An earlier version
// that never had them does not satisfy it, because later versions would still inherit them.
func (s *State) clearsLatest(ctx context.Context, q Request, c *candidate, found *Version) bool {
	latest, _ := s.Version(q.Subject, Latest, Live) // there is one, since a version was found
	metadata := q.Metadata != "" && found.Metadata == "" && latest.contract.metadata != ""
	rules := q.RuleSet != "" && found.RuleSet == "" && latest.contract.ruleSet != ""
	return (metadata || rules) && s.equalText(ctx, c, latest.Schema)
}

func (s *State) nextNumber(subject string) (int32, error) {
	last, _ := s.Version(subject, Latest, WithDeleted) // zero for a new subject
	if last.Number == math.MaxInt32 {
		return 0, Errorf(InvalidVersion, "all version numbers of subject %q are used up", subject)
	}
	return last.Number + 1, nil
}

// numbered puts the number of a new version into its metadata, if the metadata that it gives or inherits has a version.
func (s *State) numbered(c *candidate, q Request, number int32) *candidate {
	latest, err := s.Version(q.Subject, Latest, Live)
	inherited := err == nil && q.Metadata == "" && latest.contract.version != ""
	if c.contract.version == "" && !inherited {
		return c
	}
	return c.withContract(withVersion(c.Metadata, strconv.Itoa(int(number))), c.RuleSet)
}

// admitSchema checks a subject's next version, and gives it the lowest id of an equal schema, or a new one.
func (s *State) admitSchema(ctx context.Context, subject string, c *candidate, log Log) (*Schema, error) {
	config := s.Config(subject)
	switch reasons, err := s.check(ctx, c, config, s.versions(subject, Live)); {
	case err != nil:
		return nil, err
	case len(reasons) > 0:
		return nil, Errorf(Incompatible, "the schema is incompatible with subject %q at level %s: %s", subject, config.Level,
			strings.Join(reasons, "; "))
	}
	if same := s.findEqual(ctx, c); same != nil {
		return same, nil
	}
	return newSchema(s.lastTaken(log)+1, c.Definition), s.CheckNewIDs(log)
}
