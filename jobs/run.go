package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// Mode is the purpose of a run.
type Mode int

// The modes of a run.
const (
	RealRun   Mode = iota
	TestRun        // does not prune, defragment, ping or record its result
	DraftTest      // a TestRun of the settings that an Installation is about to store
	ChatTest       // only sends a message to the chat
)

// Run runs a job in a process.
func (d Directory) Run(ctx context.Context, name string, mode Mode, p Process) error {
	if err := jobfile.CheckName(name); err != nil {
		return invalid(err)
	}
	path := d.Path(scheduler.JobsFile)
	if mode == DraftTest {
		path = d.Path(draftFile)
	}
	file, fileErr := jobfile.Read(path)
	if fileErr != nil { // BACKUP_FLAGS may still have a ping URL
		file, _ = jobfile.Parse(path, nil)
	}
	if fileErr == nil && !file.Has(name) {
		fileErr = d.unknownJob(name)
		if !d.isExpected(ctx, name) {
			return fileErr
		}
	}
	s, err := d.resolve(file, name, nil)
	if err = cmp.Or(fileErr, err); err != nil {
		s.schedule = "" // it may be a default in place of an unread one
		err = invalid(err)
	} else if mode != DraftTest && d.stateOf(name).hasLostKey(s) { // job set has decided about a draft
		err = invalid(d.lostKey(s))
	} else if conflict := d.checkRetention(file, s); conflict != nil && mode != DraftTest { // the file was edited by hand
		if s.kind == scheduler.Prune {
			err = invalid(conflict)
		} else {
			d.Log.Warn("this run does not prune: %v; %s", conflict, hint.Of(conflict))
			s.arguments = append(s.arguments, scheduler.NoPrune)
		}
	}
	switch r := (runner{d, p}); {
	case mode == RealRun:
		return r.runAndReport(ctx, s, err)
	case err != nil:
		return err
	case mode == ChatTest:
		return r.testChat(ctx, s)
	default:
		return r.testRun(ctx, s, mode == DraftTest)
	}
}

// isExpected reports whether a scheduler calls job run with this name. A mistyped name must leave no metrics behind.
func (d Directory) isExpected(ctx context.Context, name string) bool {
	_, status, _ := d.locate(ctx, d.job(name))
	return (status.Schedule != scheduler.Off && status.Form == scheduler.Managed) || d.stateOf(name).hasRecord()
}

// runAndReport runs a job unless its settings have an error, and reports the outcome.
func (r runner) runAndReport(ctx context.Context, s jobSettings, failure error) error {
	state := r.stateOf(s.name)
	unlock, stateErr := state.lock(ctx) // a full disk must not prevent the backup, so this error comes last
	if errors.Is(stateErr, scratch.ErrLocked) {
		return refused(hint.With(fmt.Errorf("skipped: job %s is already running", s.name), "see since when:%s", r.Command("list", s.name)))
	}
	defer unlock()
	before, failedApply := state.read(), state.readFailedApply()
	run := record{Kind: cmp.Or(s.kind, before.Kind), Schedule: cmp.Or(s.schedule, before.Schedule), Start: r.Now().UTC(), Troubles: before.Troubles}
	stateErr = cmp.Or(stateErr, state.begin(run))
	if err := r.exportVariables(s); err != nil {
		return err
	}
	if failure == nil {
		stateErr = cmp.Or(stateErr, state.rememberKey(s))
		failure = r.executeWithRetries(ctx, s, &run)
	}
	if failure != nil && ctx.Err() != nil && run.Tries > 0 {
		r.Log.Warn("the run has ended at try %d; the last reason to try again: %s", run.Tries, run.RetryCause)
	}
	if failure == nil && state.readFailedApply() == failedApply { // a newer one is about settings that this run has not read
		r.forgetFailedApply(s.name)
	}
	run.finish(r.Now(), cmp.Or(failure, stateErr))
	stateErr = cmp.Or(stateErr, r.writeMetrics(s, run))
	run.finish(r.Now(), cmp.Or(failure, stateErr))
	stateErr = cmp.Or(stateErr, state.end(run))
	hasPassed := failure == nil && stateErr == nil
	if hasURL, err := r.ping(ctx, s, hasPassed); hasURL {
		run.Ping = &pingRecord{}
		switch {
		case err != nil:
			r.Log.Warn("ping failed: %v", err)
			run.Ping.Error = err.Error()
		case hasPassed:
			r.Log.Note("the ping was delivered")
		default:
			r.Log.Note("the ping for the failure was delivered")
		}
		stateErr = cmp.Or(stateErr, errors.Join(r.writeMetrics(s, run), state.end(run)))
	}
	run.finish(run.End, cmp.Or(failure, stateErr))
	if err := r.tellChat(ctx, s, run, before); err != nil {
		run.ChatError = strings.TrimSuffix(err.Error()+"; "+hint.Of(err), "; ")
		r.Log.Warn("message to the chat failed: %s", run.ChatError)
		stateErr = cmp.Or(stateErr, state.end(run))
	}
	if failure != nil && stateErr != nil {
		r.Log.Warn("%v", stateErr)
	}
	return cmp.Or(failure, stateErr)
}
