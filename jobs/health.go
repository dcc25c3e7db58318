package jobs

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// healthReport is the result of a health job.
type healthReport interface {
	Troubles() []problem.Problem
	Cause() (p problem.Problem, isNamed bool)
}

// troubles returns those of the report of a health job.
func (t attempt) troubles() []problem.Problem {
	if report, isHealth := t.Result.(healthReport); isHealth {
		return report.Troubles()
	}
	return nil
}

// namedProblem returns the problem that the error of health is about, if there is one.
func (t attempt) namedProblem() (p problem.Problem, isNamed bool) {
	if report, isHealth := t.Result.(healthReport); isHealth {
		p, isNamed = report.Cause()
	}
	if isNamed && strings.Contains(t.Message, p.Evidence) {
		return p, true
	}
	silent := slices.DeleteFunc(t.troubles(), func(p problem.Problem) bool { return p.Group != problem.GroupReach })
	if t.Code != exitVerdict || len(silent) != 1 {
		return p, false
	}
	return silent[0], true // the member of this node
}

// briefAdvice returns the next step of a problem in one line. A part of a procedure could mislead, so for a long one, or
// for a choice, it returns the command that prints the report.
func (d Directory) briefAdvice(s jobSettings, p problem.Problem) string {
	const longest = 300
	next := p.Advice.Usual.Steps.String()
	if next == "" || len(next) > longest || p.Advice.IsChoice {
		next = "print the steps:" + d.Command("run", s.name)
	}
	return strings.NewReplacer("\n"+hint.Indent, " ", "\n", "; ").Replace(next)
}

// troubleKey identifies a trouble from one run to the next. The member is part of it, so that a rolling restart fails no run.
func troubleKey(p problem.Problem) string {
	if p.Group == problem.GroupReach { // a member that keeps crashing is away in several ways
		return string(p.Group) + " " + p.Member
	}
	return string(p.Code) + " " + p.Member
}

func describeTroubles(troubles []problem.Problem) string {
	var lines []string
	for _, p := range troubles {
		lines = append(lines, p.Line())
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
	named, isNamed := t.namedProblem()
	switch {
	case t.isOverdue, reasons == nil && !isNamed:
		return d.conclude(s, t)
	case reasons == nil:
		// The words of the error change while a member keeps crashing. A refused login is another cause than its silence.
		run.cause, run.next = []string{troubleKey(named), fmt.Sprint(t.Code)}, d.briefAdvice(s, named)
		if named.Code == problem.LoginRefused {
			run.cause = []string{string(named.Code)}
		}
		return d.conclude(s, t)
	case !isNamed:
		named = reasons[0]
	}
	run.next = d.briefAdvice(s, named)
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
