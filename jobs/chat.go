package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/notify"
)

// reminderInterval is the least time between two messages about a job that goes on failing for the same reason.
const reminderInterval = 24 * time.Hour

// chatMark exists while the last message in the chat is a failure, and has the time of that message. It is empty, so
// that a full disk does not cause a message at each run.
func (s state) chatMark() string { return string(s) + ".chat" }

// tellChat sends the first failure of a job, each new cause, a reminder each day, and the recovery. After a message
// that was not delivered, the next run sends its own.
func (d Directory) tellChat(ctx context.Context, s jobSettings, run, before record) error {
	if s.values.First(jobfile.KeyChatURL) == "" {
		return nil
	}
	state := d.stateOf(s.name)
	told, err := os.Lstat(state.chatMark())
	knowsFailure, hasFailed := err == nil, run.Error != ""
	var event string
	switch {
	case hasFailed && !knowsFailure:
		event = "has FAILED"
	case hasFailed && !state.hasToldCause(run, before):
		event = "now FAILS for another reason"
	case hasFailed && d.Now().Sub(told.ModTime()).Abs() >= reminderInterval:
		event = "is still FAILING"
	case !hasFailed && knowsFailure:
		event = "works again"
	default:
		return nil
	}
	if err := d.post(ctx, s, event, run.Explain(run.Error)); err != nil {
		return err
	}
	err = removeFiles(append(state.causeMarks(), state.chatMark())...)
	if hasFailed {
		err = cmp.Or(err, replaceWithEmpty(state.chatMark()), replaceWithEmpty(state.causeMark(run.causeID())))
	}
	if err != nil {
		d.Log.Warn("cannot record the message to the chat, so the next run may repeat it: %v", err)
	}
	return nil
}

func (d Directory) post(ctx context.Context, s jobSettings, event, cause string) error {
	u, err := secretURL(d.secretsOf(s), s.values.First(jobfile.KeyChatURL))
	if err != nil {
		return err
	}
	host, _ := os.Hostname()
	return notify.Post(ctx, u, notify.Message{Host: host, Job: d.Machine.Label(d.job(s.name)), Event: event, Cause: cause})
}

// testChat sends a message with the variables of a job, such as its proxy. It does not run the job.
func (r runner) testChat(ctx context.Context, s jobSettings) error {
	if s.values.First(jobfile.KeyChatURL) == "" {
		return invalid(hint.With(errors.New("job "+s.name+" has no chat-url"),
			"put the URL of an incoming webhook into a file, and name it:%s", r.Command("set", s.name, "--chat-url", "file:"+r.Path("chat-url"))))
	}
	if err := r.exportVariables(s); err != nil {
		return err
	}
	if err := r.post(ctx, s, "will report its failures here. This is a test.", ""); err != nil {
		return hint.With(fmt.Errorf("send a test message: %w", err), "check that chat-url is the complete URL of an incoming webhook, and that this machine can reach it")
	}
	return nil
}
