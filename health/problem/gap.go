package problem

import "strings"

// Gap is missing evidence.
type Gap struct {
	Member   string `json:"member"`
	Group    Group  `json:"check"`
	Reason   string `json:"reason"`
	Required bool   `json:"required"`
}

// Describe returns the reason, after the name of the member if the gap belongs to one.
func (g Gap) Describe() string { return strings.TrimPrefix(g.Member+": "+g.Reason, ": ") }

// IsMemberList reports whether the gap says that nobody has returned the member list.
func (g Gap) IsMemberList() bool { return g.Group == GroupMembers && g.Member == "" }
