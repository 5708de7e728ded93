package iggyimport

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/ops/iggyimport/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// verifyLogins tries the supplement's secrets on the source, so that a typing error does not lock an application out, and a revoked secret
// does not work again.
func (r *run) verifyLogins(ctx context.Context) (logins map[string]login, err error) {
	logins = map[string]login{}
	for _, name := range slices.Sorted(maps.Keys(r.Supplement.Users)) {
		at := slices.IndexFunc(r.inventory.users, func(u wire.UserDetails) bool { return u.Username == name })
		switch {
		case r.inventory.excluded[userItem(name)]:
		case at < 0:
			err = errors.New("the source has no such user")
		case r.inventory.users[at].Status != wire.UserActive:
			err = errors.New("it is inactive on the source, so its secrets cannot be verified: remove it from the file")
		default:
			logins[name], err = r.verifyLogin(ctx, r.inventory.users[at].User, r.Supplement.Users[name])
		}
		if err != nil {
			return nil, fmt.Errorf("%s of the supplement: %w", userItem(name), err)
		}
	}
	return logins, nil
}

func (r *run) verifyLogin(ctx context.Context, u wire.User, secrets Secrets) (l login, err error) {
	var listed []wire.Token
	if l.password = secrets.Password; l.password != "" {
		if listed, err = r.listTokens(ctx, u, client.Credentials{Username: u.Username, Password: l.password}); err != nil {
			return l, fmt.Errorf("password: %w", err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(secrets.Tokens)) {
		if listed, err = r.listTokens(ctx, u, client.Credentials{Token: secrets.Tokens[name]}); err != nil {
			return l, fmt.Errorf("token %q: %w", name, err)
		}
		hash := credential.HashToken(secrets.Tokens[name])
		at := slices.IndexFunc(listed, func(t wire.Token) bool { return t.Name == name })
		if at < 0 || slices.ContainsFunc(l.tokens, func(t *metadata.Token) bool { return t.Hash == hash }) {
			return l, fmt.Errorf("token %q has another name on the source", name)
		}
		l.tokens = append(l.tokens, &metadata.Token{User: u.ID, Name: name, Hash: hash, ExpiryAt: listed[at].ExpiryAt})
	}
	for _, t := range listed {
		if secrets.Tokens[t.Name] == "" {
			l.otherTokens = append(l.otherTokens, t.Name)
		}
	}
	return l, nil
}

func (r *run) listTokens(ctx context.Context, u wire.User, as client.Credentials) ([]wire.Token, error) {
	cfg := r.Source
	cfg.Login = as
	from := source.New(cfg)
	defer from.Close()
	if session, err := from.Login(ctx); err != nil {
		return nil, err
	} else if session.UserID != u.ID {
		return nil, errors.New("it belongs to another user")
	}
	return from.Tokens(ctx)
}

// createUsers sends only hashes to the target. A user without a known password gets a random one.
func (r *run) createUsers(ctx context.Context, target *metadata.Catalog) error {
	hasher := credential.NewHasher(credential.Config{Cheap: r.cheapHashes})
	root := target.UserByID(metadata.RootUser).PasswordHash
	usesScram := credential.WithoutScram(root) != root
	first := r.inventory.topics[0]
	for _, u := range r.plan.users {
		password := cmp.Or(u.password, rand.Text())
		hash, err := hasher.Hash(ctx, password)
		if err == nil && usesScram {
			hash, err = credential.AddScram(hash, password)
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		u.PasswordHash = hash
		both := context.WithoutCancel(ctx) // an interruption between them would leave the user inactive; the client has a timeout
		if err := r.restoreTopic(both, restoreEntry(first.stream, markPending(first.in(target), u.ID+1))); err != nil {
			return err
		}
		if err := r.target.RestoreUser(both, (&metadata.RestoreUser{User: *u.User}).Append(nil)); err != nil {
			return fmt.Errorf("target: %s: %w", userItem(u.Name), err)
		}
	}
	return nil
}
