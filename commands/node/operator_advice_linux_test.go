package node_test

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// An advice is a printed next step, as an operator understands it.
type advice struct {
	on    []*machine
	lines []string // to type one after the other
}

// The way of a text that begins with "only if" gives up a member or writes. No machine of this test is reset or gone, so
// the operator takes only that for a lost quorum, and only if no other advice is left.
var (
	otherWay = regexp.MustCompile(`(?s)\nonly if .*`)
	lastWay  = regexp.MustCompile(`(?s)\nonly if the quorum .*`)
)

type printedReport struct {
	Verdict  string
	Problems []struct{ Severity, Member, Evidence, Next string }
}

func (r outcome) healthReport() (report printedReport, ok bool) {
	ok = strings.HasPrefix(r.line, "health") && json.Unmarshal([]byte(r.stdout), &report) == nil
	return report, ok
}

// adviceIn returns the next steps in the output of a command, beginning with those of its error.
func (o *operator) adviceIn(r outcome) (all []advice) {
	report, ok := r.healthReport()
	if !ok {
		notes, failure, _ := strings.Cut(r.stderr, "etcdkit: error: ")
		return o.readAdvice(r, "", failure+r.stdout+notes)
	}
	for _, p := range report.Problems {
		all = append(all, o.readAdvice(r, p.Member, otherWay.ReplaceAllString(p.Next, ""))...)
	}
	return append(all, o.readAdvice(r, "", r.stderr)...)
}

// readAdvice finds the commands in a text that change something. The line before a command says where to type it.
// member is what "there" means.
func (o *operator) readAdvice(r outcome, member, text string) (all []advice) {
	sentence := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch {
		case regexp.MustCompile(`^etcdkit (--\S+ )*(node|member (remove|promote)) `).MatchString(line):
			if on := o.whereToType(r.on, member, sentence); on != nil {
				all = append(all, advice{on, o.fillIn(line)})
			}
			continue
		case strings.Contains(line, "the same command again"), strings.Contains(line, "the command again"):
			all = append(all, advice{[]*machine{r.on}, []string{r.line}})
		case strings.Contains(line, "start the other nodes"), regexp.MustCompile(`^start etcd on .*[^:]$`).MatchString(line):
			on := o.seen.machines(func(s sight) bool {
				isMeant := strings.Contains(line, s.machine.name) || (s.machine != r.on && strings.Contains(line, "other nodes"))
				return isMeant && !s.answers()
			})
			if on != nil {
				all = append(all, advice{on, []string{"node start"}})
			}
		case strings.Contains(line, "add --lost "):
			all = append(all, advice{[]*machine{r.on}, []string{r.line + " " + regexp.MustCompile(`--lost \S+`).FindString(line)}})
		}
		sentence = line
	}
	return all
}

func (o *operator) whereToType(here *machine, member, sentence string) []*machine {
	named := func(text string) []*machine {
		return o.seen.machines(func(s sight) bool { return strings.Contains(text, s.machine.name) })
	}
	says := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(sentence) }
	places := regexp.MustCompile(`\bon (the host of )?cp\d((,| and| or) cp\d)*`).FindString(sentence)
	switch {
	case says(`on this node`):
		return []*machine{here}
	case places != "":
		return named(places)
	case says(`on (every|each|all|the) other node`):
		return o.seen.machines(func(s sight) bool { return s.machine != here })
	case says(`node that runs`):
		return o.servingMachine()
	case says(`the wrong cluster`):
		return o.seen.machines(func(s sight) bool { return s.answers() && s.cluster != o.rightCluster() })
	case says(`\bthere\b|that node`) && named(member) != nil:
		return named(member)
	case says(`\bthere\b|that node`) && named(sentence) != nil:
		return named(sentence)
	}
	return []*machine{here}
}

// rightCluster returns the ID of the cluster that the operator wants to keep: the newest one that runs.
func (o *operator) rightCluster() (id string) {
	for _, s := range o.seen.sights {
		if s.answers() && o.ledger.firstSeen[s.cluster] > o.ledger.firstSeen[id] {
			id = s.cluster
		}
	}
	return id
}

// servingMachine returns one machine that takes writes, or nil.
func (o *operator) servingMachine() []*machine {
	if len(o.seen.clusters) == 0 {
		return nil
	}
	return o.seen.clusters[0].machines[:1]
}

// fillIn replaces the placeholders of a printed command, and splits it where it has several.
func (o *operator) fillIn(printed string) []string {
	url := "https://" + append(slices.Clone(o.servingMachine()), o.all[0])[0].address + ":2379"
	values := strings.NewReplacer("etcdkit ", "", "SOURCE", o.backup, "https://HOST:2379", url, "URL", url, " --dry-run", "")
	return strings.Split(values.Replace(printed), " && ")
}

// A recovery follows printed next steps until the cluster is whole.
//
// It cannot judge a condition such as "if cp1 has the right data". So it takes the first step that is printed, and the
// next one only if it meets the same state again.
type recovery struct {
	*operator
	tried    map[string]bool // commands, each with its machine and the state before it
	lastStep int
}

// recoverCluster asks health on one machine after the other, and follows the first advice that is new.
func (o *operator) recoverCluster() {
	const stepsForEachMachine = 8
	r := recovery{operator: o, tried: map[string]bool{}, lastStep: o.step + stepsForEachMachine*len(o.all)}
	for !r.isWhole() {
		hasTyped := r.step < r.lastStep && slices.ContainsFunc(r.mostUrgentFirst(), r.followHealth)
		if !hasTyped && !r.closeOutdatedJobs() && !slices.ContainsFunc(r.all, r.followLastWay) {
			o.violated("the printed next steps do not lead to a healthy cluster")
			return
		}
	}
	for _, m := range o.all {
		result := o.execute(order{on: m, line: "health --wait 1m"})
		if result.code != 0 {
			o.violated("health fails although the cluster is whole: on %s", m.name)
			return
		}
	}
}

// isHealthy reports whether the machines are the voters of one cluster, and all are in service.
func (r recovery) isHealthy() bool {
	isLacking := func(s sight) bool { return !r.seen.isInService(s.machine) || len(s.members) != len(r.all) }
	return len(r.seen.clusters) == 1 && r.seen.machines(isLacking) == nil
}

func (r recovery) withJob() []*machine {
	return r.seen.machines(func(s sight) bool { return s.hasJob })
}

func (r recovery) isWhole() bool { return r.isHealthy() && r.withJob() == nil }

// closeOutdatedJobs applies to a healthy cluster. A command that was killed in its last step has done its work, so
// health rightly advises nothing. The record of its job must not hinder the next command, which must close it.
func (r recovery) closeOutdatedJobs() (hasTyped bool) {
	return r.isHealthy() && r.follow(advice{r.withJob(), []string{"node start"}})
}

// mostUrgentFirst begins with the machines on which a command is unfinished, and ends with those that work.
func (r recovery) mostUrgentFirst() []*machine {
	urgency := func(m *machine) int {
		switch {
		case r.seen.of(m).hasJob:
			return 2
		case !r.seen.isInService(m):
			return 1
		}
		return 0
	}
	return slices.SortedStableFunc(slices.Values(r.all), func(a, b *machine) int { return urgency(b) - urgency(a) })
}

func (r recovery) followHealth(m *machine) (hasTyped bool) {
	return slices.ContainsFunc(r.adviceIn(r.execute(order{on: m, line: "health"})), r.follow)
}

func (r recovery) followLastWay(m *machine) (hasTyped bool) {
	checked := r.execute(order{on: m, line: "health"})
	report, _ := checked.healthReport() // without one, there is no way
	for _, p := range report.Problems {
		if slices.ContainsFunc(r.readAdvice(checked, p.Member, lastWay.FindString(p.Next)), r.follow) {
			return true
		}
	}
	return false
}

// follow types an advice on each of its machines, unless it has done so in the same state before.
func (r recovery) follow(next advice) (hasTyped bool) {
	for _, m := range next.on {
		attempt := m.name + strings.Join(next.lines, " && ") + r.seen.String()
		if r.tried[attempt] || r.step >= r.lastStep {
			continue
		}
		r.tried[attempt] = true
		hasTyped = true
		for _, line := range next.lines {
			r.take(order{on: m, line: line})
			if result := r.results[0]; result.code != 0 {
				r.overcome(result)
				return true
			}
		}
	}
	return hasTyped
}

// overcome follows the advice of a command that has failed. If that is for other machines, it then repeats the command,
// unless its own machine has come into service meanwhile: no output asks to rejoin a member that works.
func (r recovery) overcome(failed outcome) {
	for _, next := range r.adviceIn(failed) {
		before := r.seen.String()
		if !r.follow(next) || r.seen.String() == before {
			continue
		}
		isSettled := r.isWhole() || r.seen.isInService(failed.on)
		if !slices.Contains(next.on, failed.on) && !isSettled {
			r.follow(advice{[]*machine{failed.on}, []string{failed.line}})
		}
		return
	}
}
