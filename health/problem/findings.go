package problem

import (
	"cmp"
	"slices"
	"strings"
)

// Finding is what several problems have in common: their severity, check and next step. Its lines say what was
// found, and on which members.
type Finding struct {
	Problem
	Lines []Evidence
}

// Evidence is what was found on some members, or on the cluster if there are none.
type Evidence struct {
	Members []string
	Text    string
}

func (e Evidence) String() string {
	return strings.TrimPrefix(strings.Join(e.Members, ", ")+": "+e.Text, ": ")
}

// Findings joins the problems that have the same severity, check and next step. The order of
// severities and checks stays; members are sorted by name.
func Findings(problems []Problem) []*Finding {
	var all []*Finding
	for _, p := range problems {
		i := slices.IndexFunc(all, func(f *Finding) bool {
			return f.Severity == p.Severity && f.Group == p.Group && f.Next == p.Next && (f.Member == "") == (p.Member == "")
		})
		if i < 0 {
			i, all = len(all), append(all, &Finding{Problem: p})
		}
		all[i].add(p)
	}
	for _, f := range all {
		for _, e := range f.Lines {
			slices.Sort(e.Members)
		}
		slices.SortStableFunc(f.Lines, func(a, b Evidence) int { return slices.Compare(a.Members, b.Members) })
	}
	first := func(f *Finding) int {
		return slices.IndexFunc(problems, func(p Problem) bool { return p.Severity == f.Severity && p.Group == f.Group })
	}
	slices.SortStableFunc(all, func(a, b *Finding) int {
		return cmp.Or(first(a)-first(b), slices.Compare(a.Lines[0].Members, b.Lines[0].Members))
	})
	return all
}

func (f *Finding) add(p Problem) {
	i := slices.IndexFunc(f.Lines, func(e Evidence) bool { return e.Text == p.Evidence })
	if i < 0 {
		i, f.Lines = len(f.Lines), append(f.Lines, Evidence{Text: p.Evidence})
	}
	if p.Member != "" {
		f.Lines[i].Members = append(f.Lines[i].Members, p.Member)
	}
}

// JoinGaps joins the gaps that differ only in their member. The names of the members are sorted and separated by
// commas.
func JoinGaps(gaps []Gap) []Gap {
	members := map[Gap][]string{}
	var all []Gap
	for _, g := range gaps {
		member := g.Member
		g.Member = ""
		if members[g] == nil {
			all = append(all, g)
		}
		members[g] = append(members[g], member)
	}
	for i, g := range all {
		slices.Sort(members[g])
		all[i].Member = strings.Join(members[g], ", ")
	}
	return all
}
