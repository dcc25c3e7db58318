package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// noChat is the chat URL of a job that does not use the chat of all jobs.
const noChat = "none"

// alertURL returns one of the urlKeys, or "" if the job calls no such URL.
func (s jobSettings) alertURL(key string) string {
	if url := s.values.First(key); key != jobfile.KeyChatURL || url != noChat {
		return url
	}
	return ""
}

// alerts names the ways in which a job reports a failure. It never returns nil.
func (s jobSettings) alerts() []string {
	alerts := []string{}
	if s.alertURL(jobfile.KeyChatURL) != "" {
		alerts = append(alerts, "chat")
	}
	if cmp.Or(s.alertURL(jobfile.KeyPingURL), s.alertURL(jobfile.KeyFailURL)) != "" {
		alerts = append(alerts, "ping")
	}
	return alerts
}

// checkURLs returns an error if the job cannot read the URL of an alert. It calls none.
func (d Directory) checkURLs(s jobSettings) error {
	for _, key := range urlKeys() {
		if url := s.alertURL(key); url != "" {
			if _, err := secretURL(d.secretsOf(s), url); err != nil {
				return fmt.Errorf("%s: %w", key, err)
			}
		}
	}
	return nil
}

// SetChat changes the chat of all jobs; "" removes it. It applies the installed jobs that have no chat of their own, and
// stores the change unless all of them fail. Like Apply, it returns a result unless it could not begin.
func (d Directory) SetChat(ctx context.Context, reference string, opts Options) (*Application, error) {
	shared := jobfile.Values{jobfile.KeyChatURL: nil}
	if reference != "" {
		shared[jobfile.KeyChatURL] = []string{reference}
	}
	makeAbsolute(shared)
	variables, err := d.readVariables()
	if err == nil {
		err = d.checkURLs(jobSettings{values: shared, variables: variables.Values})
	}
	if err != nil {
		return nil, invalid(err)
	}
	change := &Installation{d: d, shared: shared} // of no job
	before, file, err := change.edit()
	if err != nil {
		return nil, err
	}
	result := &Application{File: file.Path, DryRun: opts.DryRun, Changed: !file.Equal(before), Jobs: []Change{}}
	var failures []error
	for _, name := range d.usersOfSharedChat(ctx, file) {
		in, err := d.applyJob(ctx, file, name, jobfile.Values{}, shared, opts)
		if ctx.Err() != nil {
			return result, context.Cause(ctx)
		}
		failures = result.add(failures, in.change(name), err)
	}
	switch {
	case len(failures) > 0 && len(failures) == len(result.Jobs):
		result.Changed = false
		return result, hint.With(summarize(failures), "the chat is unchanged; repeat this command when the cause is gone")
	case len(failures) > 0:
		return result, hint.With(summarize(failures), "the change applies to the failed jobs, too; when the cause is gone, test them:%s", d.Command("apply"))
	case opts.DryRun:
		return result, nil
	}
	unlock, err := d.Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := change.store(); err != nil {
		return nil, err
	}
	return result, nil
}

// usersOfSharedChat returns the installed jobs that have no chat of their own. It warns of those that cannot have any.
func (d Directory) usersOfSharedChat(ctx context.Context, file *jobfile.File) []string {
	isManaged := map[string]bool{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(d.Machine.PossibleNames(ctx)))) {
		switch _, status, _ := d.locate(ctx, d.job(name)); { // after an error, the job counts as not installed
		case status.Schedule == scheduler.Off:
		case status.Form == scheduler.Direct:
			d.Log.Warn("job %s has no chat, because it does not use %s; to take it over, run:%s", name, scheduler.JobsFile, d.Command("set", name))
		default:
			isManaged[name] = true
		}
	}
	return slices.DeleteFunc(inOrderOfNeed(file), func(name string) bool {
		own, _ := file.Settings(name, nil, nil) // applying the job reports a mistake
		return !isManaged[name] || own[jobfile.KeyChatURL] != nil
	})
}
