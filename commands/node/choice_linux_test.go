package node_test

import (
	"regexp"
	"strconv"
	"testing"
)

// choices runs a restore that must refuse, and returns the restores that it prints.
func (m *machine) choices(line string) (all []string) {
	m.t.Helper()
	code, _, refusal := m.run(line)
	for _, found := range regexp.MustCompile(`etcdkit (node restore \S+(?: --\S+)*)`).FindAllStringSubmatch(refusal, -1) {
		all = append(all, found[1])
	}
	if code != 5 || len(all) != 2 {
		m.t.Fatalf("%s: exit code %d, want a refusal with two choices:\n%s", line, code, refusal)
	}
	return all
}

func TestANodeRestoresLatestOnlyIfThatLosesNothingElse(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := withBackups(t)
	for i := range 10 {
		m.want(0, "put app/"+strconv.Itoa(i)+" v")
	}
	m.want(0, "snapshot archive @main --once")
	m.want(0, "put state archived")
	m.want(0, "snapshot archive @main --once")
	m.want(0, m.choices("node restore @main/latest --dry-run")[0])

	m.startEmpty()
	m.want(0, "put state empty")
	m.run("snapshot save @main") // stores the backup, whatever its verdict is
	beforeTheLoss := m.choices("node restore @main/latest --yes")[0]
	m.want(0, "get state", "empty") // etcd still runs
	m.want(0, beforeTheLoss+" --yes")
	m.want(0, "get state", "archived")
}

func TestHealthDoesNotChooseToDropTheChangeLog(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := withBackups(t)
	m.want(0, "snapshot archive @main --once")
	m.want(0, "put state archived")
	m.want(0, "snapshot archive @main --once")
	m.startEmpty()
	steps := m.stepsForLostData()
	advised := regexp.MustCompile(`(?s)for each\s+choice.*etcdkit (node restore @[^\n]*)`).FindStringSubmatch(steps.String())
	if advised == nil {
		t.Fatalf("the steps do not announce the refusal:\n%s", steps)
	}
	m.want(0, m.choices(advised[1])[0]+" --yes")
	m.want(0, "get state", "archived")
}
