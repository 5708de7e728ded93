package client

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

// ACLs returns the ACLs that a filter selects; the zero filter selects all. A long list takes several requests, and may include changes
// that are made meanwhile. Like the other methods for ACLs and quotas, it reports an invalid request as a [*wire.Refusal], and works with
// Whippet servers only, and not over HTTP.
func (c *Client) ACLs(ctx context.Context, filter wire.ACL) (all []wire.ACL, _ error) {
	for q := (wire.ListACLs{Filter: filter}); ; {
		page, err := get(ctx, c, &q, new(wire.ACLs))
		if err == nil {
			err = page.Refusal.Err()
		}
		if err != nil {
			return nil, err
		}
		if all, q.Page.After = append(all, page.ACLs...), page.Next; page.Next == "" {
			return all, nil
		}
	}
}

// CreateACLs adds all of the ACLs or none, and returns how many were new.
func (c *Client) CreateACLs(ctx context.Context, req wire.CreateACLs) (int, error) {
	return c.changeAccess(ctx, &req)
}

// ImportACLs is CreateACLs for the ACLs of a Kafka cluster, with [wire.CreateACLs.Lenient] and [wire.CreateACLs.SkipPromotionDenies].
func (c *Client) ImportACLs(ctx context.Context, req wire.CreateACLs) (wire.AccessChange, error) {
	req.Lenient, req.SkipPromotionDenies = true, true
	return c.requestAccessChange(ctx, &req)
}

// DeleteACLs deletes the ACLs that any filter selects, and returns their number. The zero filter selects all.
func (c *Client) DeleteACLs(ctx context.Context, filters ...wire.ACL) (int, error) {
	return c.changeAccess(ctx, &wire.DeleteACLs{Filters: filters})
}

// CheckAccess reports whether a user may perform an operation, and which ACL or permission decides.
func (c *Client) CheckAccess(ctx context.Context, req wire.CheckAccess) (*wire.AccessDecision, error) {
	decision, err := get(ctx, c, &req, new(wire.AccessDecision))
	if err == nil {
		err = decision.Refusal.Err()
	}
	if err != nil {
		return nil, err
	}
	return decision, nil
}

// Quotas returns the quotas of the entities that have all of the given parts.
func (c *Client) Quotas(ctx context.Context, filter ...wire.QuotaPart) (all []wire.Quota, _ error) {
	for q := (wire.ListQuotas{Filter: filter}); ; {
		page, err := get(ctx, c, &q, new(wire.Quotas))
		if err == nil {
			err = page.Refusal.Err()
		}
		if err != nil {
			return nil, err
		}
		if all, q.Page.After = append(all, page.Quotas...), page.Next; page.Next == "" {
			return all, nil
		}
	}
}

// AlterQuotas makes all of the changes or none.
func (c *Client) AlterQuotas(ctx context.Context, req wire.AlterQuotas) error {
	_, err := c.changeAccess(ctx, &req)
	return err
}

func (c *Client) changeAccess(ctx context.Context, req wire.Request) (int, error) {
	change, err := c.requestAccessChange(ctx, req)
	return int(change.Count), err
}

func (c *Client) requestAccessChange(ctx context.Context, req wire.Request) (none wire.AccessChange, _ error) {
	if size, limit := len(req.Append(nil)), c.maxBody(); size > limit {
		return none, fmt.Errorf("the request has %d bytes, and message_bus.max_message_size allows %d: %w", size, limit, ErrMessageTooLarge)
	}
	change, err := get(ctx, c, req, new(wire.AccessChange))
	if err != nil {
		return none, err
	}
	return *change, change.Refusal.Err()
}
