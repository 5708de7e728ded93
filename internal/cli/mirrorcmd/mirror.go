package mirrorcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/wire"
)

// Cmd groups the commands for mirrors.
type Cmd struct {
	Create   mirrorCreateCmd   `cmd:"" name:"create" help:"Start to copy topics, their configs and group offsets from another cluster."`
	List     mirrorListCmd     `cmd:"" name:"list" aliases:"l,ls" help:"List the mirrors."`
	Status   mirrorStatusCmd   `cmd:"" name:"status" aliases:"describe,get" help:"Show topics, groups, lag and what blocks a promotion."`
	Update   mirrorUpdateCmd   `cmd:"" name:"update" pins:"" help:"Change the given settings of a mirror."`
	Pause    mirrorPauseCmd    `cmd:"" name:"pause" help:"Suspend copying and forwarding."`
	Resume   mirrorResumeCmd   `cmd:"" name:"resume" help:"End a pause, and restart stopped topics."`
	Verify   mirrorVerifyCmd   `cmd:"" name:"verify" help:"Compare the records with those of the source."`
	Promote  mirrorPromoteCmd  `cmd:"" name:"promote" pins:"" help:"Make topics writable once they have all of the source's records."`
	Failover mirrorFailoverCmd `cmd:"" name:"failover" help:"Make topics writable without the source; uncopied records are lost."`
	Delete   mirrorDeleteCmd   `cmd:"" name:"delete" help:"Delete a mirror whose topics are promoted. The topics remain."`
}

// mirrorArg names a mirror.
type mirrorArg struct {
	Name string `arg:"" name:"mirror" help:"Name of the mirror."`
}

// mirrorTopicArgs name a mirror and some of its topics.
type mirrorTopicArgs struct {
	mirrorArg `embed:""`
	Topics    []string `arg:"" optional:"" sep:"none" name:"topics" help:"Kafka names of topics. Default: all topics of the mirror."`
}

// Validate refuses an empty name, as from an unset variable.
func (a *mirrorTopicArgs) Validate() error {
	if slices.ContainsFunc(a.Topics, func(name string) bool { return name == "" || !utf8.ValidString(name) }) {
		return errors.New("a topic name is empty or not UTF-8")
	}
	return nil
}

// withClient connects and runs a request for the mirror. action names it in errors.
func (a mirrorArg) withClient(inv *core.Invocation, action string, request func(*client.Client) error) error {
	if a.Name == "" || !utf8.ValidString(a.Name) {
		return core.BadUsage("the mirror name is empty or not UTF-8")
	}
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	switch err = request(conn); {
	case err == nil:
		return nil
	case errors.Is(err, wire.ErrMirrorNotFound):
		return core.WithAdvice(fmt.Sprintf("mirror %q not found", a.Name), `Run "whippet mirror list" to see the mirrors.`)
	}
	return core.Failed(explainMirrorError(err), "%s mirror %s", action, a.Name)
}

// explainMirrorError explains a missing permission, and the error of a server that does not know the commands.
func explainMirrorError(err error) error {
	if errors.Is(err, wire.ErrUnauthorized) {
		return fmt.Errorf("%w; reading a mirror needs read_servers, verifying it also poll_messages, and changing it manage_servers, "+
			"manage_streams and, if it copies ACLs, manage_users", err)
	}
	if _, refused := errors.AsType[*wire.Refusal](err); !refused && core.NoExtension(err) {
		return fmt.Errorf("mirroring needs a cluster that runs a release after Whippet 0.2 (%w)", err)
	}
	return err
}

// mirrorWaitFlags are the flags of a command that can wait for a mirror.
type mirrorWaitFlags struct {
	Wait  bool          `name:"wait" short:"w" help:"Wait as described above, and print the progress."`
	Limit time.Duration `name:"limit" placeholder:"DURATION" help:"With --wait, fail after this long. Default: no limit."`
}

func (f mirrorWaitFlags) check() error {
	if f.Limit != 0 && !f.Wait {
		return core.BadUsage("--limit needs --wait")
	}
	return core.WaitFlags{Limit: f.Limit}.Check()
}

// repeat calls attempt once, or with --wait until it reports nothing pending, and returns its last error. An outage of the cluster does
// not end the wait. Attempts use the client's request timeout, because a promotion takes longer than a status request may.
func (f mirrorWaitFlags) repeat(inv *core.Invocation, resume string, attempt func() (pending string, err error)) (last error) {
	if !f.Wait {
		_, last = attempt()
		return last
	}
	err := core.WaitFlags{Limit: f.Limit}.Await(inv, resume, func(context.Context) (pending string, _ error) {
		pending, last = attempt()
		if last != nil && (errors.Is(last, client.ErrUnavailable) || errors.Is(last, client.ErrOutcomeUnknown) || inv.Ctx.Err() != nil) {
			return "", last
		}
		return pending, nil
	})
	if err != nil {
		return err
	}
	return last
}

// mirrorPaused is the document of pause and resume.
type mirrorPaused struct {
	Paused bool   `json:"paused"`
	Name   string `json:"name"`
}

type mirrorPauseCmd struct {
	mirrorArg `embed:""`
}

// Run pauses the mirror.
func (c *mirrorPauseCmd) Run(inv *core.Invocation) error {
	err := c.withClient(inv, "pause", func(conn *client.Client) error { return conn.PauseMirror(inv.Ctx, c.Name) })
	if err == nil {
		inv.Out.Done(mirrorPaused{true, c.Name}, "Paused mirror %s", c.Name)
	}
	return err
}

type mirrorResumeCmd struct {
	mirrorTopicArgs `embed:""`
	AcceptGaps      bool `name:"accept-gaps" help:"Continue compacted topics that may have missed a tombstone, and so may keep deleted keys."`
}

// Run resumes the mirror.
func (c *mirrorResumeCmd) Run(inv *core.Invocation) error {
	err := c.withClient(inv, "resume", func(conn *client.Client) error {
		return conn.ResumeMirror(inv.Ctx, c.Name, client.ResumeMirrorOptions{Topics: c.Topics, AcceptGaps: c.AcceptGaps})
	})
	if err == nil {
		inv.Out.Done(mirrorPaused{false, c.Name}, "Resumed mirror %s", c.Name)
	}
	return err
}

type mirrorDeleteCmd struct {
	mirrorArg          `embed:""`
	review.ConfirmFlag `embed:""`
}

// Run deletes the mirror.
func (c *mirrorDeleteCmd) Run(inv *core.Invocation) error {
	if err := c.Confirm(inv, "Delete mirror %s, and stop watching its source for stranded records?", c.Name); err != nil {
		return err
	}
	err := c.withClient(inv, "delete", func(conn *client.Client) error { return conn.DeleteMirror(inv.Ctx, c.Name) })
	if err == nil {
		inv.Out.Done(core.Deleted{Deleted: true, Name: c.Name}, "Deleted mirror %s", c.Name)
	}
	return err
}
