package hint

import (
	"slices"
	"strings"
)

// An Alternative is a list of steps with the condition under which to take them. Only without one may its steps have their own.
type Alternative struct {
	If    Condition
	Steps Steps
}

// Alternatives are the advice for one fault: the way that loses least, and at most one other.
//
// The condition of Usual is the opposite of that of Other. A person does not need to read it, so only Flat has it.
type Alternatives struct {
	Usual, Other Alternative
	// IsChoice means that neither way is safe without its condition, as when each gives up data. The text then has both.
	IsChoice bool
	// IsText means that conditions and alternatives are only in the wording of the steps, so a program cannot follow them.
	IsText bool
}

// Only returns advice that leaves no choice.
func Only(steps ...Step) Alternatives { return Alternatives{Usual: Alternative{Steps: steps}} }

// Text returns the advice of a next step that is written like the hint of an error.
func Text(next string) Alternatives {
	var steps Steps
	for line := range strings.Lines(next) {
		line = strings.TrimSuffix(line, "\n")
		last := len(steps) - 1
		switch command, isCommand := strings.CutPrefix(line, Indent); {
		case !isCommand:
			steps = append(steps, Step{Why: line})
		case last >= 0 && steps[last].Command == "" && strings.HasSuffix(steps[last].Why, ":"):
			steps[last] = Step{Why: strings.TrimSuffix(steps[last].Why, ":"), Command: command}
		default:
			steps = append(steps, Step{Command: command})
		}
	}
	return Alternatives{Usual: Alternative{Steps: steps}, IsText: true}
}

// After returns the ways with some steps before the usual one.
func (w Alternatives) After(steps ...Step) Alternatives {
	w.Usual.Steps = slices.Concat(steps, w.Usual.Steps)
	return w
}

// IsPlain reports whether the advice is one list of steps without conditions, so that it can be a way of other advice.
func (w Alternatives) IsPlain() bool {
	hasCondition := func(s Step) bool { return s.Or || s.If != "" }
	return w.Other.Steps == nil && !slices.ContainsFunc(w.Usual.Steps, hasCondition) && (!w.IsText || len(w.Usual.Steps) == 1)
}

// WithCommands returns the ways with the command that complete returns for each step that has one.
func (w Alternatives) WithCommands(complete func(Step) string) Alternatives {
	for _, way := range []*Alternative{&w.Usual, &w.Other} {
		way.Steps = slices.Clone(way.Steps)
		for i, step := range way.Steps {
			if step.Command != "" {
				way.Steps[i].Command = complete(step)
			}
		}
	}
	return w
}

// Flat returns the ways as one list, which is their form in JSON. It is nil for text.
func (w Alternatives) Flat() Steps {
	if w.IsText {
		return nil
	}
	return w.Usual.flat().Or(w.Other.flat()...)
}

// flat returns the steps, of which the first has the condition of the way.
func (w Alternative) flat() Steps {
	if w.If == "" {
		return w.Steps
	}
	return w.Steps.If(w.If)
}

// String returns the text of a next step, in which the steps of a way stand below their condition.
func (w Alternatives) String() string {
	switch {
	case w.IsChoice:
		return w.Usual.after("if ") + "\n" + w.Other.after("or, if ")
	case len(w.Other.Steps) > 0:
		return w.Usual.Steps.String() + "\n" + w.Other.after("only if ")
	}
	return w.Usual.Steps.String()
}

// after returns the condition after its first words, and then the steps.
func (w Alternative) after(words string) string {
	text := words + string(w.If)
	if len(w.Steps) == 1 {
		return text + ", " + w.Steps.String()
	}
	text += ":"
	for _, step := range w.Steps {
		text += "\n- " + strings.ReplaceAll(Steps{step}.String(), "\n"+Indent, "\n"+Indent+Indent)
	}
	return text
}
