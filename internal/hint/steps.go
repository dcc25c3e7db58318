package hint

import (
	"slices"
	"strings"
)

// Step is an instruction: why, where, and the command. A word in capitals in the command is a placeholder.
type Step struct {
	// Or begins an alternative to the steps before it. Follow the first alternative that applies.
	Or bool `json:"or,omitempty"`
	// If is a condition that only the operator can check. On the first step of an alternative, it applies to all of its steps.
	If      Condition `json:"if,omitempty"`
	Where   Place     `json:"where,omitzero"` // absent if it is this machine, or if only the text says where
	Why     string    `json:"why"`
	Chore   Chore     `json:"chore,omitempty"` // names work that only a person can do, such as provide-machine
	Command string    `json:"command,omitempty"`
}

// Condition completes a sentence that begins with "if".
type Condition string

// Chore names work for which there is no command.
type Chore string

// Place is where to follow a step.
type Place struct {
	Scope Scope    `json:"scope"`
	Nodes []string `json:"nodes,omitempty"` // the names of the members, for the scope named
}

// Scope selects nodes.
type Scope string

// The scopes. Several nodes take their turns one at a time.
const (
	ThisNode    Scope = "this"
	NamedNodes  Scope = "named"
	EachNode    Scope = "each"
	OtherNodes  Scope = "others"
	AnotherNode Scope = "another"
	AnyNode     Scope = "any"
	NewNode     Scope = "new"
	LogNode     Scope = "log" // the node that has written a log
)

// On returns the place of a scope.
func On(scope Scope) Place { return Place{Scope: scope} }

// OnNodes returns the nodes of the members with these names.
func OnNodes(names ...string) Place { return Place{Scope: NamedNodes, Nodes: names} }

func (p Place) String() string {
	return map[Scope]string{
		ThisNode:    "this node",
		NamedNodes:  strings.Join(p.Nodes, ", "),
		EachNode:    "each node in turn",
		OtherNodes:  "every other node",
		AnotherNode: "another node that runs",
		AnyNode:     "any node",
		NewNode:     "the new node",
		LogNode:     "the node of that log",
	}[p.Scope]
}

// Text returns the sentence that precedes the command.
func (s Step) Text() string {
	text := s.Why
	if s.Where.Scope != "" {
		text = "on " + s.Where.String() + ", " + text
	}
	if s.If != "" && s.Where.Scope != "" {
		text = "then " + text
	}
	if s.If != "" {
		text = "if " + string(s.If) + ", " + text
	}
	if s.Or {
		text = "otherwise, " + text
	}
	return text
}

// Steps are instructions in the order in which to follow them.
type Steps []Step

// Prose returns a text as one step, so that it can be combined with others.
func Prose(text string) Steps {
	if text == "" {
		return nil
	}
	return Steps{{Why: text}}
}

// If returns the steps with a condition on the first one.
func (s Steps) If(condition Condition) Steps {
	s = slices.Clone(s)
	if len(s) > 0 {
		s[0].If = condition
	}
	return s
}

// Or returns the steps, followed by an alternative to them. Either may be empty.
func (s Steps) Or(alternative ...Step) Steps {
	all := slices.Concat(s, alternative)
	if len(s) > 0 && len(alternative) > 0 {
		all[len(s)].Or = true
	}
	return all
}

// String returns the steps as the text of a next step.
func (s Steps) String() string {
	lines := make([]string, len(s))
	for i, step := range s {
		lines[i] = step.Text()
		if step.Command != "" {
			lines[i] = strings.TrimPrefix(lines[i]+":\n", ":\n") + Indent + step.Command
		}
	}
	return strings.Join(lines, "\n")
}

// Script returns the steps as commands with comments.
func (s Steps) Script() string {
	parts := make([]string, len(s))
	for i, step := range s {
		parts[i] = strings.TrimSpace("# " + step.Text() + "\n" + step.Command)
	}
	return strings.Join(parts, "\n\n")
}
