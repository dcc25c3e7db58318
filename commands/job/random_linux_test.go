package job_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
)

var (
	firstSeed = flag.Uint64("first-seed", 0, "the first seed of TestLongRandomJobs")
	seeds     = flag.Uint64("seeds", 4, "the number of its seeds")
)

// spellings are the schedules of the test, as patterns for a cron line or for OnCalendar.
var spellings = map[string]string{
	"hourly":    `^\d+ \* \* \* \* |=\*-\*-\* \*:00:00`,
	"6h":        `^\d+ \*/6 \* \* \* |=\*-\*-\* 00/6:00:00`,
	"daily":     `^\d+ 0 \* \* \* |=\*-\*-\* 00:00:00`,
	"sun 03:30": `^30 3 \* \* 0 |=Sun \*-\*-\* 03:30:00`,
}

// entry is a job as the scheduler has it.
type entry struct {
	schedule string
	start    string // a shell command that runs it
	isOld    bool
}

// scheduled reads the scheduler without the help of etcdkit. It fails if a job is there twice.
func (m *machine) scheduled() map[string]entry {
	jobs := map[string]entry{}
	add := func(times, command, start string) {
		name, e := "backup", entry{start: start, isOld: true}
		if found := regexp.MustCompile(`job run (\S+)`).FindStringSubmatch(command); found != nil {
			name, e.isOld = found[1], false
		}
		for schedule, pattern := range spellings {
			if regexp.MustCompile(pattern).MatchString(times) {
				e.schedule = schedule
			}
		}
		if _, isTwice := jobs[name]; isTwice {
			m.t.Fatalf("%s is scheduled twice", name)
		}
		jobs[name] = e
	}
	for line := range strings.Lines(m.read(cronFile)) {
		_, command, _ := strings.Cut(line, " root ")
		add(line, command, command)
	}
	timers, _ := os.ReadDir(filepath.Join(m.root, units, "timers.target.wants"))
	for _, timer := range timers {
		service := strings.Replace(timer.Name(), ".timer", ".service", 1)
		add(m.run(0, "systemctl show "+timer.Name()), m.run(0, "systemctl cat "+service+" | grep ^ExecStart= | tail -n 1"), "systemctl start "+service)
	}
	return jobs
}

// step is a command of the operator, and what it should do.
type step struct {
	command  string
	job      string
	schedule string // afterwards; "" for none
	code     int
}

func (m *machine) chooseStep(r *rand.Rand, before map[string]entry) step {
	schedule := []string{"hourly", "6h", "daily", "sun 03:30"}[r.IntN(len(spellings))]
	job := []string{"backup", "backup", "local"}[r.IntN(3)]
	set := "job set " + job + map[string]string{"local": " --kind backup --repository copy"}[job]
	inFile := regexp.MustCompile(`(?s)  ` + job + `:.*?schedule: "?([^"\r\n]+)`).FindStringSubmatch(m.read(jobsFile))
	switch n := r.IntN(11); {
	case n < 2:
		return step{command: "snapshot init --schedule '" + schedule + "'", job: "backup", schedule: schedule}
	case n == 2:
		return step{command: "snapshot init --schedule off", job: "backup"}
	case n == 3 && (inFile != nil || before[job].isOld):
		return step{command: "job remove " + job, job: job}
	case n == 4:
		return step{command: set + " --schedule 6h --ping-url env:UNSET", job: job, schedule: before[job].schedule, code: 1}
	case n < 7 && inFile != nil:
		return step{command: "job set " + job, job: job, schedule: strings.TrimSuffix(inFile[1], "off")}
	case n < 9 && inFile != nil:
		m.write(jobsFile, "# edited\n"+regexp.MustCompile(`schedule: .*`).ReplaceAllString(m.read(jobsFile), "schedule: "+schedule))
		return step{command: "job list", job: job, schedule: before[job].schedule}
	}
	return step{command: set + " --schedule '" + schedule + "'", job: job, schedule: schedule}
}

// take runs a step, and may kill it: when it calls another program, or at any moment.
func (m *machine) take(r *rand.Rand, s step) (isKilled bool) {
	line := "etcdkit " + s.command
	switch r.IntN(6) {
	case 0, 1:
		calls := map[string]int{"cron": 1, "systemd": 15}[m.scheduler]
		line = fmt.Sprintf(`echo %d >fuse; sh -c 'echo $$ >victim; exec "$@"' - %s`, 1+r.IntN(calls), line)
	case 2:
		line = fmt.Sprintf("timeout -s KILL 0.%03d %s", 20+r.IntN(400), line)
	}
	code, out := m.sh.Sh(m.t, line+"; code=$?; rm -f fuse; exit $code")
	m.t.Logf("%s: exit code %d", line, code)
	const bySIGKILL = 137
	if code != s.code && code != bySIGKILL {
		m.t.Fatalf("want exit code %d:\n%s", s.code, out)
	}
	return code == bySIGKILL
}

// check compares the scheduler with the step that was taken, and with job list.
func (m *machine) check(s step, isKilled bool, before, after map[string]entry) {
	listed := m.list()
	for _, job := range []string{"backup", "local"} {
		was := before[job]
		is, isScheduled := after[job]
		switch {
		case (job != s.job || s.code != 0) && is != was:
			m.t.Fatalf("%s has changed from %+v to %+v", job, was, is)
		case job == s.job && is.schedule != s.schedule && (!isKilled || is.schedule != was.schedule):
			m.t.Fatalf("%s had %q and has %q, want %q", job, was.schedule, is.schedule, s.schedule)
		case isScheduled && is.isOld && !was.isOld:
			m.t.Fatalf("%s has become a direct job", job)
		case job == s.job && is.isOld && s.code == 0 && !isKilled && s.command != "job list":
			m.t.Fatalf("%s was not taken over", job)
		}
		shown, want := listed[job], strings.Replace(is.schedule, "sun 03:30", "weekly", 1)
		isSame := shown.Status == "active" && shown.Managed != is.isOld && (shown.Schedule == is.schedule || shown.Schedule == want)
		if isScheduled != (shown.Scheduler != "") || (isScheduled && !isSame) {
			m.t.Fatalf("the scheduler has %+v, but the list shows %+v", is, shown)
		}
	}
	if e, isScheduled := after[s.job]; isScheduled {
		backups := "ls " + map[string]string{"backup": "var/backups/etcd", "local": "copy"}[s.job] + "/*/*.age"
		earlier := m.run(0, backups)
		m.run(0, e.start)
		if m.run(0, backups) == earlier {
			m.t.Fatalf("%s has stored no backup", s.job)
		}
	}
}

// repeat checks that a step which has succeeded changes nothing the second time.
func (m *machine) repeat(s step) {
	if strings.HasPrefix(s.command, "job remove") {
		return
	}
	const files = "cat etc/etcdkit/*; find etc -type f -printf '%p %C@\n' | sort; " + allBackups
	before := m.run(0, files)
	m.run(0, "etcdkit "+s.command)
	if after := m.run(0, files); after != before && s.schedule != "" {
		m.t.Fatalf("the repetition of %s has changed\n%s\nto\n%s", s.command, before, after)
	}
}

// allBackups prints the snapshots of both repositories.
const allBackups = "find . -name '*.db*' ! -name '*.json' | sort"

// moveTheBinary follows the advice for jobs that can no longer start.
func (m *machine) moveTheBinary() {
	m.run(0, "etcdkit job set backup --schedule hourly; mkdir -p usr/bin; mv usr/local/bin/etcdkit usr/bin/")
	m.sh.Env = append(m.sh.Env, "PATH="+m.root+"/usr/local/bin:"+m.root+"/usr/bin:/usr/bin:/bin")
	if code, _ := m.sh.Sh(m.t, m.scheduled()["backup"].start); code == 0 || m.list()["backup"].Status != "broken" {
		m.t.Fatalf("the job ends with exit code %d, and the list shows %+v", code, m.list()["backup"])
	}
	m.run(0, "etcdkit job apply")
	for name, e := range m.scheduled() {
		m.run(0, e.start)
		if status := m.list()[name].Status; status != "active" {
			m.t.Fatalf("%s runs, but is %s", name, status)
		}
	}
}

// applyBesideOtherNodes sets up and tests the same jobs on this node and on two others at once, and then runs them.
func (m *machine) applyBesideOtherNodes() {
	m.run(0, "etcdkit job set backup -- --keep-last 100; etcdkit job run backup")
	before := strings.Fields(m.run(0, allBackups+" | grep etcd/"))
	nodes := []*machine{m, newMachine(m.t, "cron", m.endpoint), newMachine(m.t, "systemd", m.endpoint)}
	var atOnce string
	for _, n := range nodes {
		n.run(0, "cp "+m.root+"/etc/etcdkit/config.yaml new; mv new etc/etcdkit/config.yaml")
		n.writeJobs("jobs: {backup: {schedule: 6h, flags: {keep-last: 100}}}")
		atOnce += fmt.Sprintf("(R=%[1]s; PATH=$R/usr/local/bin:$R/usr/bin:$PATH; etcdkit job apply; etcdkit job apply --test; etcdkit job run backup; echo done) &\n", n.root)
	}
	if out := m.run(0, atOnce+"wait"); strings.Count(out, "done\n") != len(nodes) {
		m.t.Fatalf("not all nodes have succeeded:\n%s", out)
	}
	after := m.run(0, allBackups)
	for _, backup := range before {
		if !strings.Contains(after, backup) {
			m.t.Errorf("%s is lost", backup)
		}
	}
	if strings.Count(after, ".age\n") != strings.Count(after, "\n") {
		m.t.Errorf("not all backups are encrypted:\n%s", after)
	}
}

// No order of commands, edits and kills may lose or double a backup job.
func TestLongRandomJobs(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	endpoint := startEtcd(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			m, r := newMachine(t, []string{"cron", "systemd"}[seed%2], endpoint), rand.New(rand.NewPCG(seed, 0))
			if seed%4 >= 2 {
				m.installOldJob()
			}
			before := m.scheduled()
			for range 10 {
				s := m.chooseStep(r, before)
				isKilled := m.take(r, s)
				after := m.scheduled()
				m.check(s, isKilled, before, after)
				if !isKilled && s.code == 0 {
					m.repeat(s)
				}
				before = after
			}
			m.moveTheBinary()
			m.applyBesideOtherNodes()
		})
	}
}
