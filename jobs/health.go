package jobs

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// troubles returns those of the report of a health job.
func (t attempt) troubles() []problem.Problem {
	if report, isHealth := t.Result.(interface{ Troubles() []problem.Problem }); isHealth {
		return report.Troubles()
	}
	return nil
}

// troubleKey identifies a trouble from one run to the next. The member is part of it, so that a rolling restart fails no run.
func troubleKey(p problem.Problem) string {
	if p.Check == problem.KindReach { // a member that keeps crashing is away in several ways
		return string(p.Check) + " " + p.Member
	}
	return string(p.Code) + " " + p.Member
}

func describeTroubles(troubles []problem.Problem) string {
	var lines []string
	for _, p := range troubles {
		lines = append(lines, strings.TrimPrefix(p.Member+": "+p.Evidence, ": "))
	}
	return strings.Join(lines, "; ")
}

// concludeHealth is conclude for a health job, which also fails for a warning that is a trouble in two runs in a row.
// It replaces the troubles of the run before with those of this one.
func (d Directory) concludeHealth(s jobSettings, t attempt, run *record) error {
	earlier := run.Troubles
	if hasVerdict := t.Code == exitOK || t.Code == exitVerdict; hasVerdict { // else the earlier troubles may still be there
		run.Troubles = nil
	}
	var reasons []problem.Problem
	var causes []string
	for _, p := range t.troubles() {
		key := troubleKey(p)
		if p.Severity == problem.Critical || slices.Contains(earlier, key) {
			reasons, causes = append(reasons, p), append(causes, key)
		}
		if !slices.Contains(run.Troubles, key) {
			run.Troubles = append(run.Troubles, key)
		}
	}
	if reasons == nil || t.isOverdue {
		return d.conclude(s, t)
	}
	if t.Code == exitOK {
		run.cause = causes
		t.release(true)
		return kindError{hint.With(fmt.Errorf("found in two runs in a row: %s", describeTroubles(reasons)),
			"follow the next steps of the report; to check again, run:%s", d.Command("run", s.name)), ErrUnhealthy}
	}
	run.cause = append(causes, fmt.Sprint(t.Code))
	err := d.conclude(s, t)
	// The error of health names only the first problem.
	if others := slices.DeleteFunc(reasons, func(p problem.Problem) bool { return strings.Contains(t.Message, p.Evidence) }); len(others) > 0 {
		err = errors.Join(err, errors.New("also: "+describeTroubles(others)))
	}
	return err
}
