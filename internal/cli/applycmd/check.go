package applycmd

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/cli/accesscmd"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/ops/apply"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// errCombinedLoss stands in for a preview of several changes to one topic. A shorter retention deletes nothing while a queue holds the
// records, and neither does the end of that hold under the old retention.
var errCombinedLoss = errors.New("several steps change how long its records are kept")

// hiddenTopics stands for the topics of a queue that the user may not see. A deny can hide a topic from any user but root.
const hiddenTopics = "*"

var errHiddenTopics = errors.New("the queue may also hold records of topics that you may not see")

// checkSteps has the cluster validate the steps, reads the passwords that they need, and previews what they would delete.
func (a *applier) checkSteps(steps []apply.Step) ([]stepView, error) {
	views := make([]stepView, len(steps))
	previewed := map[string]bool{} // topics
	for i, s := range steps {
		a.progress("Checking the plan", i, len(steps))
		if err := a.checkStep(s); err != nil {
			return nil, accesscmd.AccessFailed(err, s.String())
		}
		views[i] = stepView{Step: s, ACLs: apijson.ACLsOf(s.ACLs), Deletes: map[string]string{}}
		for _, loss := range a.previewStep(s) {
			if previewed[loss.Topic] && loss.Summary() == "" {
				loss = review.UnknownLoss(loss.Topic, errCombinedLoss)
			}
			previewed[loss.Topic] = true
			if loss.Summary() != "" {
				views[i].Deletes[loss.Topic] = loss.Summary()
			}
		}
	}
	return views, a.Ctx.Err()
}

// checkStep sends a step's dry run. Streams and queues have none.
func (a *applier) checkStep(s apply.Step) (err error) {
	switch s.Action {
	case apply.CreateTopic, apply.UpdateTopic:
		_, err = a.configureTopic(s, true)
		if errors.Is(err, wire.ErrTopicNameAlreadyExists) { // a concurrent run; executeStep compares the topic
			return nil
		}
	case apply.CreateUser:
		a.passwords[s.Name], err = a.readPassword(s.Password)
		if err == nil {
			_, err = a.Conn.CreateACLs(a.Ctx, wire.CreateACLs{DryRun: true}) // which needs the same permission
		}
	case apply.AddACLs:
		_, err = a.Conn.CreateACLs(a.Ctx, wire.CreateACLs{ACLs: s.ACLs, DryRun: true})
	case apply.RemoveACLs:
		_, err = a.Conn.DeleteACLs(a.Ctx) // without filters, it only authorizes the user
	case apply.SetQuotas:
		err = a.Conn.AlterQuotas(a.Ctx, accesscmd.QuotaRequest(s.Quotas, true))
	}
	return err
}

// previewStep returns an entry for each topic from which a step might delete records.
func (a *applier) previewStep(s apply.Step) (losses []review.TopicLoss) {
	changes := review.SetAll(s.Set)
	switch {
	case !review.ConfigsMayDelete(changes):
	case s.Action == apply.UpdateTopic:
		losses = append(losses, review.PreviewLoss(a.Invocation, s.Name, wire.Preview{}, nil, changes))
	case s.Action == apply.UpdateQueue:
		for _, topic := range s.Topics {
			losses = append(losses, review.PreviewLoss(a.Invocation, topic, wire.Preview{Queue: s.Name}, nil, changes))
		}
		if !a.isRoot() {
			losses = append(losses, review.UnknownLoss(hiddenTopics, errHiddenTopics))
		}
	}
	return losses
}

// isRoot is false if the user is unknown.
func (a *applier) isRoot() bool {
	me, err := a.Conn.Me(a.Ctx)
	return err == nil && me.UserID == metadata.RootUser
}

// readPassword takes a variable verbatim, and a file without its final line break. No error contains the password, nor the name of the
// variable or file: a template may have replaced that name with the password.
func (a *applier) readPassword(source apply.PasswordSource) (string, error) {
	origin := "the variable that password_env names"
	password := a.Getenv(source.Env)
	if source.File != "" {
		origin = "the file that password_file names"
		path := source.File
		if !filepath.IsAbs(path) {
			path = filepath.Join(a.dir, path)
		}
		text, err := textfile.Read(path)
		if failure, ok := errors.AsType[*fs.PathError](err); ok {
			err = failure.Err
		}
		if err != nil {
			return "", fmt.Errorf("%s is unreadable: %s", origin, strings.TrimPrefix(err.Error(), path+": "))
		}
		password = strings.TrimRight(string(text), "\r\n")
		if strings.Contains(password, "\n") {
			return "", fmt.Errorf("%s has several lines, but must have only the password", origin)
		}
	}
	switch {
	case password == "":
		return "", fmt.Errorf("%s has no password", origin)
	case !credential.ValidPassword(password):
		return "", fmt.Errorf("the password in %s must be %d to %d bytes", origin, credential.MinPassword, credential.MaxPassword)
	}
	a.WarnOfStray(password)
	return password, nil
}
