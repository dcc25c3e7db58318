package problem

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Severity is the effect of a problem on the verdict.
type Severity string

// A critical problem makes a cluster unhealthy, a warning makes it degraded, and Info does not
// change the verdict.
const (
	Critical Severity = "critical"
	Warning  Severity = "warning"
	Info     Severity = "info"
)

// Problem is one finding with its evidence and the next step.
type Problem struct {
	Severity Severity `json:"severity"`
	Member   string   `json:"member"` // name, or endpoint if the name is unknown; "" for the cluster
	Group    Group    `json:"check"`
	// Code says which problem it is. Unlike the evidence, it stays the same in later releases.
	Code     Code   `json:"code"`
	Evidence string `json:"evidence"`
	// Advice is what to do. Next and Steps are empty until Rendered derives them from it.
	Advice hint.Alternatives `json:"-"`
	Next   string            `json:"next"` // a command or an instruction
	// Steps are the next step as values. Only the problems of common incidents have them.
	Steps hint.Steps `json:"steps,omitempty"`
	// ExpiresIn is the remaining life of a certificate that expires soon.
	ExpiresIn time.Duration `json:"-"`
	// Ended means that a monitor still lists the problem, although it no longer counts.
	Ended bool `json:"-"`
}

// New returns a problem of the cluster, in the group of its code.
func New(s Severity, code Code, evidence, next string) Problem {
	return Problem{Severity: s, Group: code.Group(), Code: code, Evidence: evidence, Advice: hint.Text(next)}
}

// Line returns the evidence after the member, if the problem has one.
func (p Problem) Line() string { return strings.TrimPrefix(p.Member+": "+p.Evidence, ": ") }

// WithSteps returns the problem with these steps as its advice.
func (p Problem) WithSteps(steps ...hint.Step) Problem { return p.WithAdvice(hint.Only(steps...)) }

// WithAdvice returns the problem with other advice.
func (p Problem) WithAdvice(advice hint.Alternatives) Problem {
	p.Advice = advice
	return p
}

// Rendered returns the problem with Next and Steps, which are the forms in which its advice is printed.
func (p Problem) Rendered() Problem {
	p.Next, p.Steps = p.Advice.String(), p.Advice.Flat()
	return p
}

// Sort puts the worst problems first.
func Sort(problems []Problem) {
	slices.SortStableFunc(problems, func(a, b Problem) int { return rank(a.Severity) - rank(b.Severity) })
}

func rank(s Severity) int { return slices.Index([]Severity{Critical, Warning, Info}, s) }
