package registryclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// ClusterHeader has the Kafka cluster id in every response of a built-in registry. With it, a client can tell before it sends
// credentials that a port belongs to another server.
const ClusterHeader = "Whippet-Cluster-Id"

// Error codes of the REST API.
const (
	codeSubjectNotFound       = 40401
	codeVersionNotFound       = 40402
	codeSubjectNotSoftDeleted = 40405
	codeVersionNotSoftDeleted = 40407
	codeInvalidSchema         = 42201
)

const withDeleted = "?deleted=true"

func ignoreNotFound(err error) error {
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

// AllSubjects is [Client.Subjects] with the soft-deleted ones.
func (r *Client) AllSubjects(ctx context.Context) (subjects []string, err error) {
	err = r.get(ctx, "/subjects"+withDeleted, &subjects)
	slices.Sort(subjects)
	return subjects, err
}

// History returns all versions of a subject in ascending order, including the soft-deleted ones.
func (r *Client) History(ctx context.Context, subject string) ([]*Version, error) {
	var all []int
	if err := r.get(ctx, versionsPath(subject)+withDeleted, &all); err != nil {
		return nil, err
	}
	// Not every registry marks deleted versions. This list is read second, so that a new version is not taken for a deleted one.
	live, err := r.Versions(ctx, subject)
	if ignoreNotFound(err) != nil {
		return nil, err
	}
	slices.Sort(all)
	history := make([]*Version, len(all))
	for i, number := range all {
		v, err := r.getVersion(ctx, versionPath(subject, number)+withDeleted)
		if err != nil {
			return nil, fmt.Errorf("version %d: %w", number, err)
		}
		v.Subject, v.Version, v.Deleted = subject, number, !slices.Contains(live, number)
		history[i] = v
	}
	return history, nil
}

// ByID returns a schema without a subject and version.
func (r *Client) ByID(ctx context.Context, id int32) (*Version, error) {
	v, err := r.getVersion(ctx, fmt.Sprint("/schemas/ids/", id))
	if err == nil {
		v.ID, v.Subject, v.Version = id, "", 0
	}
	return v, err
}

// Content returns the fields that make up the schema itself.
func (v *Version) Content() Version {
	return Version{Type: v.Type, Schema: v.Schema, References: v.References, Metadata: v.Metadata, RuleSet: v.RuleSet}
}

// Register adds a schema to its subject, unless it is there. An id, a GUID and a version number are accepted only in the mode IMPORT.
func (r *Client) Register(ctx context.Context, v *Version) error {
	request := v.Content()
	request.ID = v.ID
	request.GUID = v.GUID
	request.Version = v.Version
	return r.send(ctx, http.MethodPost, versionsPath(v.Subject), request, new(any))
}

// Find returns the version of a subject that the registry considers equal to a schema. It may be a soft-deleted one if deleted is set.
func (r *Client) Find(ctx context.Context, subject string, schema *Version, deleted bool) (*Version, error) {
	found := new(Version)
	if err := r.send(ctx, http.MethodPost, fmt.Sprint(subjectPath(subject), "?deleted=", deleted), schema.Content(), found); err != nil {
		return nil, err
	}
	found.Type = cmp.Or(found.Type, typeAvro)
	return found, nil
}

// Check returns the reasons why a schema is invalid, or incompatible with its subject. An error means that there is no verdict.
func (r *Client) Check(ctx context.Context, v *Version) (reasons []string, err error) {
	var verdict struct {
		Compatible *bool    `json:"is_compatible"`
		Messages   []string `json:"messages"`
	}
	err = r.send(ctx, http.MethodPost, "/compatibility"+versionsPath(v.Subject)+"?verbose=true", v.Content(), &verdict)
	if e, ok := errors.AsType[*Refusal](err); ok && e.Is(ErrNotFound) && e.Code < 1000 { // Karapace lacks the route
		err = r.send(ctx, http.MethodPost, "/compatibility"+versionPath(v.Subject, Latest)+"?verbose=true", v.Content(), &verdict)
		if e, ok := errors.AsType[*Refusal](err); ok && (e.Code == codeSubjectNotFound || e.Code == codeVersionNotFound) {
			return nil, nil // a first version is compatible
		}
	}
	switch refusal, refused := errors.AsType[*Refusal](err); {
	case refused && refusal.Code == codeInvalidSchema:
		return []string{refusal.Message}, nil
	case err != nil:
		return nil, err
	case verdict.Compatible == nil:
		return nil, errors.New("the response of the schema registry has no verdict")
	case *verdict.Compatible:
		return nil, nil
	case len(verdict.Messages) == 0:
		return []string{"the schema registry gives no reason"}, nil
	}
	return verdict.Messages, nil
}

// AllVersions selects a whole subject for deletion.
const AllVersions = 0

func deletionPath(subject string, version int) string {
	if version == AllVersions {
		return subjectPath(subject)
	}
	return versionPath(subject, version)
}

// Delete soft-deletes a version or [AllVersions]. The version must not be [Latest], because the request may be repeated.
func (r *Client) Delete(ctx context.Context, subject string, version int) error {
	return r.send(ctx, http.MethodDelete, deletionPath(subject, version), nil, new(any))
}

// DeletePermanently is like [Client.Delete]. It tries the permanent deletion before the soft one that must precede it, so that a user
// without the permission changes nothing.
func (r *Client) DeletePermanently(ctx context.Context, subject string, version int) error {
	path := deletionPath(subject, version) + "?permanent=true"
	err := r.send(ctx, http.MethodDelete, path, nil, new(any))
	if e, ok := errors.AsType[*Refusal](err); !ok || e.Code != codeSubjectNotSoftDeleted && e.Code != codeVersionNotSoftDeleted {
		return err
	}
	if err := r.Delete(ctx, subject, version); err != nil {
		return err
	}
	return r.send(ctx, http.MethodDelete, path, nil, new(any))
}

// Global stands for the whole registry in place of the subject of a config or mode.
const Global = ""

func settingPath(root, subject string) string {
	if subject == Global {
		return root
	}
	return root + "/" + escapeSubject(subject)
}

// Config returns a subject's own config in the form that SetConfig takes, or nil.
func (r *Client) Config(ctx context.Context, subject string) (fields map[string]any, err error) {
	err = r.get(ctx, settingPath("/config", subject), &fields)
	if level, ok := fields["compatibilityLevel"]; ok {
		fields["compatibility"] = level
		delete(fields, "compatibilityLevel")
	}
	return fields, ignoreNotFound(err)
}

// SetConfig changes a subject's config.
func (r *Client) SetConfig(ctx context.Context, subject string, fields map[string]any) error {
	return r.send(ctx, http.MethodPut, settingPath("/config", subject), fields, new(any))
}

// Mode returns a subject's own mode, or "".
func (r *Client) Mode(ctx context.Context, subject string) (string, error) {
	var reply struct{ Mode string }
	err := r.get(ctx, settingPath("/mode", subject), &reply)
	return reply.Mode, ignoreNotFound(err)
}

// SetMode changes a subject's mode, even if it has schemas.
func (r *Client) SetMode(ctx context.Context, subject, mode string) error {
	return r.send(ctx, http.MethodPut, settingPath("/mode", subject)+"?force=true", map[string]string{"mode": mode}, new(any))
}

// Status is the state of a built-in registry.
type Status struct {
	Subjects  int      `json:"subjects"`
	Schemas   int      `json:"schemas"`
	HighestID int32    `json:"highest_id"`
	LogBytes  uint64   `json:"log_bytes"`
	Writable  bool     `json:"writable"`
	Reason    string   `json:"reason,omitempty"` // why it is not writable
	Warnings  []string `json:"warnings"`
}

// Status fails with [ErrNotFound] for another product's registry.
func (r *Client) Status(ctx context.Context) (s Status, err error) {
	err = r.get(ctx, "/status", &s)
	return s, err
}
